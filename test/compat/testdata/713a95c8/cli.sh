#!/bin/sh
# Checks the exit codes, events and JSON fields that are new in 713a95c8, which has no new flags. Later
# versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK URL
#           REDLOCK is the absolute path of the command, and URL leads to a store. With several Redis
#           nodes the script needs redis-cli, and also runs the checks that do not depend on the store.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new, and those that begin with its name
#           and a hyphen; adds a user of that name to several Redis nodes
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1 url=$2
export REDLOCK_NODES="$url"
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 said='' waiter=''

trap '[ -z "$waiter" ] || kill "$waiter"; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

fail() {
	failed=$((failed + 1))
	printf '%s\n\t%s\n' "$1" "$said" >&2
}

# is CODE ARG... runs redlock with ARG... and compares its exit code. The checks below look
# at its standard output.
is() {
	want=$1
	shift
	said=$("$redlock" "$@" 2>err)
	got=$?
	[ "$got" -eq "$want" ] || fail "exit code $got instead of $want: redlock $*: $(cat err)"
}

# event NAME has the checks look at an event on standard error instead.
event() {
	said=$(grep -F "\"event\":\"$1\"" err) || fail "no event $1: $(cat err)"
	strings time level
}

says() {
	for text; do
		case $said in *"$text"*) ;; *) fail "not printed: $text" ;; esac
	done
}

# typed PATTERN FIELD... checks that the value of each field begins with PATTERN.
typed() {
	pattern=$1
	shift
	for field; do
		case $said in *"\"$field\":"$pattern*) ;; *) fail "no field $field that begins with $pattern" ;; esac
	done
}
strings() { typed '"' "$@"; }
numbers() { typed '[-0-9]' "$@"; }

# hold ARG... keeps a lock in the background, until release is called.
hold() {
	"$redlock" run "$@" -c 'touch held; while [ -e held ]; do sleep 0.1; done' &
	holder=$!
	until [ -e held ] || ! kill -0 "$holder"; do sleep 0.1; done
}

release() {
	rm held
	wait "$holder" || fail 'the holder has failed'
}

# queue ARG... starts a run with ARG... in the background, and returns when it waits for a holder. An
# earlier event may report a slow connection instead.
queue() {
	: >err
	"$redlock" run --json "$@" -- true 2>>err &
	waiter=$!
	await waiting '"(owner|readers)":'
}

# await NAME [PATTERN] is like event, but gives the waiter 20 s to log one that matches PATTERN.
await() {
	for _ in $(seq 200); do
		grep -qE "\"event\":\"$1\".*${2:-}" err && break
		sleep 0.1
	done
	event "$1"
}

# ends CODE compares the waiter's exit code.
ends() {
	wait "$waiter"
	got=$? waiter=''
	[ "$got" -eq "$1" ] || fail "the waiter has exit code $got instead of $1: $(cat err)"
}

# A writer learns how many readers it waits for. Without --free, status -q is not a test.
readers() {
	hold --shared report
	is 0 status -q --json report
	says '"held":true' '"readers":1'
	queue report
	says '"name":"report"' '"readers":1'
	release
	ends 0
}

# A configuration that a checked client has stored by itself binds no best-effort client. Only init does.
binding() {
	export REDLOCK_NAMESPACE="$REDLOCK_NAMESPACE-mixed" REDLOCK_NODE_TIMEOUT=500ms
	checked='--best-effort=false --max-ttl=2s'
	is 0 run --ttl 10m job -- true
	is 0 run $checked job -- true
	is 0 run --ttl 10m -n job -- true
	is 0 run --plain-keys -n job -- true
	is 78 init $checked
	is 0 run --ttl 10m -n job -- true
	is 0 init $checked --force
	is 78 run --ttl 10m -n job -- true
}

helps() {
	for subcommand in run lead acquire extend release status list break init doctor monitor version; do
		is 0 "$subcommand" --help
		says Usage: "redlock $subcommand" Examples:
	done
}

# accept PASSWORD makes that the user's only password, and ends the user's connections.
accept() {
	for node in $(echo "$url" | tr , ' '); do
		redis-cli -u "$node" ACL SETUSER "$REDLOCK_NAMESPACE" reset on ">$1" '~*' '&*' +@all >/dev/null
		redis-cli -u "$node" CLIENT KILL USER "$REDLOCK_NAMESPACE" >/dev/null
	done
}

# configure PASSWORD writes a configuration file that logs in with it.
configure() {
	echo "nodes: [$url]" | sed "s|redis://|&$REDLOCK_NAMESPACE:$1@|g" >next.yaml
	mv next.yaml login.yaml
}

# A waiter reads a rotated password from its file. If none arrives there, it exits with 77.
rotation() {
	hold job
	unset REDLOCK_NODES
	umask 077
	accept first
	configure first
	queue --config login.yaml --connect-wait 4 job
	accept second
	ends 77

	configure second
	queue --config login.yaml --connect-wait 1m job
	echo 'nodes: [' >login.yaml
	accept third
	await 'credentials not reloaded'
	strings file because
	configure third
	await 'credentials reloaded'
	strings file
	release
	ends 0
}

is 0 init
readers
case $url in
redis://*,*)
	helps
	rotation
	;;
redis://*) binding ;;
esac
[ "$failed" -eq 0 ]
