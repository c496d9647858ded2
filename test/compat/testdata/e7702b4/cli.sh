#!/bin/sh
# Uses every subcommand and every flag of the released command once, against five
# nodes of `redlock up`, and checks the exit codes. Later versions have to pass it,
# so nothing here is changed to suit them.
#
# Usage:    cli.sh [REDLOCK [PORT]]     the command (default redlock), and the first
#                                       of six free ports (default 32301)
# Changes:  nothing that lasts; it starts nodes on 127.0.0.1 and ends them
# Exit:     0 if everything was as it should be, or else 1. Takes half a minute.
set -u

redlock=$(command -v "${1:-redlock}") || { echo "no command ${1:-redlock}" >&2; exit 1; }
case $redlock in /*) ;; *) redlock=$PWD/$redlock ;; esac
port=${2:-32301}
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
printf 'node-timeout: 500ms\n' >redlock.yaml # for a machine that is busy
unset REDLOCK_NODES REDLOCK_KEYS
failed=0 checks=0 up=

finish() {
	[ -z "$up" ] || kill "$up" 2>/dev/null
	wait
	rm -rf "$dir"
}
trap finish EXIT
trap 'exit 1' INT TERM

# is CODE ARG... runs redlock with ARG... and compares its exit code. What it
# printed is in the files out and err.
is() {
	want=$1
	shift
	"$redlock" "$@" >out 2>err
	got=$?
	checks=$((checks + 1))
	[ "$got" -eq "$want" ] && return
	failed=$((failed + 1))
	echo "exit code $got instead of $want: redlock $*" >&2
	sed 's/^/	/' out err >&2
}

# says TEXT checks that the last redlock has printed it on standard output.
says() {
	checks=$((checks + 1))
	grep -qF -e "$1" out && return
	failed=$((failed + 1))
	echo "not printed: $1" >&2
	sed 's/^/	/' out >&2
}

# hold NAME ARG... holds a lock in the background, and returns when it is held.
hold() {
	rm -f held
	"$redlock" run "$@" -- sh -c 'echo >held; exec sleep 60' 2>err.hold &
	holder=$!
	until [ -e held ]; do
		kill -0 "$holder" 2>/dev/null || { cat err.hold >&2; exit 1; }
		sleep 0.05
	done
}

# ended CODE waits for what hold began.
ended() {
	wait "$holder"
	got=$?
	checks=$((checks + 1))
	[ "$got" -eq "$1" ] && return
	failed=$((failed + 1))
	echo "exit code $got instead of $1 of the holder" >&2
	sed 's/^/	/' err.hold >&2
}

# --- without nodes
is 0 --help
is 0 help run
is 0 run -h
is 0 --version
is 0 version
is 0 version --json
says '"version":'
for shell in bash zsh fish powershell; do is 0 completion $shell; done
is 0 run --demo hello -- sh -c 'test -n "$REDLOCK_FENCE"'
is 0 delay-start --max-ttl 2s -- echo started
says started
is 78 status # no nodes
is 64 run
is 64 nothing

# --- the nodes
"$redlock" up --nodes 5 --port "$port" --engine auto >nodes.env 2>up.err &
up=$!
until [ -s nodes.env ]; do
	kill -0 "$up" 2>/dev/null || { cat up.err >&2; exit 1; }
	sleep 0.05
done
export "$(cat nodes.env)"
nodes=$REDLOCK_NODES
first=${nodes%%,*}
three=$(echo "$nodes" | cut -d, -f1-3)
rest=$(echo "$nodes" | cut -d, -f4-5)

# one more, which needs no redis-server
"$redlock" up --nodes 1 --port "$((port + 5))" --engine embedded >one.env 2>/dev/null &
one=$!
until [ -s one.env ]; do kill -0 "$one" 2>/dev/null || break; sleep 0.05; done
is 0 run --nodes "redis://127.0.0.1:$((port + 5))" x -- true
kill "$one"
wait "$one" || { failed=$((failed + 1)); echo "exit code $? of up --engine embedded" >&2; }

is 0 init
is 0 status
is 0 status -v
is 0 doctor
says '5 of 5 nodes vote'
is 0 doctor --verbose
is 0 doctor --json
says '"severity":"ok"'

# --- where the nodes are, and what they are
printf 'nodes: %s\nttl: 10s\nnode-timeout: 500ms\n' "$nodes" >my.yaml
chmod 600 my.yaml
(unset REDLOCK_NODES && "$redlock" --config my.yaml status >/dev/null) || { failed=$((failed + 1)); echo "--config fails" >&2; }
is 0 status --nodes "$nodes"
is 78 run --nodes "$three" x -- true # nodes of another set
is 77 run --nodes "$(echo "$nodes" | sed 's,redis://,redis://nobody:wrong@,g')" x -- true
is 69 run --connect-wait 0.5 --nodes "redis://127.0.0.1:$((port + 5))" x -- true
is 0 init --namespace one --cluster mine --max-ttl 10s --quorum 4
is 0 run --namespace one --cluster mine --max-ttl 10s --quorum 4 x -- true
is 0 init --namespace two --plain-keys
is 0 run --namespace two --plain-keys x -- true
is 0 init --reconfigure --namespace one --max-ttl 5s --nodes "$three" --old "$rest"
is 0 init --force --namespace two --plain-keys
is 0 init --durable=false
is 78 init --durable # they keep nothing on disk

# --- run
is 0 run x -- sh -c 'test "$REDLOCK_HELD $REDLOCK_KEY" = "true x" && test "$REDLOCK_FENCE" -gt 0'
is 7 run x -- sh -c 'exit 7'
is 143 run x -- sh -c 'kill -TERM $$'
is 126 run x -- /
is 127 run x -- no-such-command
is 124 run --max-hold 0.5s --grace 1s x -- sleep 60
is 0 run --min-hold 0.5s --ttl 5s --owner me x -- true
hold -q --owner me nightly
is 75 run -n nightly -- true
is 75 run --nonblock -q nightly -- true
is 75 run -w 1.5 nightly -- true
is 75 run --wait 1500ms --quiet nightly -- true
is 9 run -n -E 9 nightly -- true
is 9 run -n --conflict-exit-code 9 nightly -- true
is 0 run -n --if-held skip nightly -- false
is 75 run -n --if-held fail nightly -- true
is 0 status nightly
says 'held by "me"'
is 0 status --json nightly
says '"owner":"me"'
is 0 list 'night*'
says nightly
is 0 list --json
says '"name":"nightly"'
is 0 break nightly
ended 79
is 0 break --now nightly
hold --shared report
is 0 run -n -s report -- true
is 75 run -n report -- true
kill -TERM "$holder"
ended 143

# --- handles
h=$("$redlock" acquire -n --ttl 10s --owner me deploy)
is 75 acquire --nonblock deploy
is 75 acquire -w 1.5 deploy
is 9 acquire --wait 1.5 -E 9 deploy
is 9 acquire -n --conflict-exit-code 9 deploy
is 0 extend --ttl 20s --owner you "$h"
h=$(cat out)
is 0 release "$h"
is 79 release "$h"
is 0 acquire -s --json read
says '"handle":'
is 0 acquire --shared read
"$redlock" release - <out || { failed=$((failed + 1)); echo "release - fails" >&2; }

kill "$up"
wait "$up"
code=$?
up=
[ "$code" -eq 0 ] || { failed=$((failed + 1)); echo "exit code $code of up" >&2; }

echo "$checks checks, $failed failed"
[ "$failed" -eq 0 ]
