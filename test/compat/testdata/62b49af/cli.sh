#!/bin/sh
# Uses every subcommand and every flag of 62b49af, and checks exit codes and the fields of
# the JSON. Later versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK STORE TLS_URL CA CERT KEY
#           REDLOCK is the absolute path of the command. STORE is the URL of PostgreSQL, etcd
#           or ZooKeeper. For Redis it is the first of six free ports: that run also has all
#           that needs no store. TLS_URL leads to a server of the same kind, which wants CERT.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new, and that with -tls behind
#           it; starts nodes on 127.0.0.1 and ends them
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1 store=$2 tls_url=$3 ca=$4 cert=$5 key=$6
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 holder='' waiter='' up=''

finish() {
	for pid in $holder $waiter $up; do kill "$pid" 2>/dev/null; done
	wait
	rm -rf "$dir"
}
trap finish EXIT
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

# event NAME [FILE] has the checks look at an event on standard error instead.
event() {
	said=$(grep -F "\"event\":\"$1\"" "${2:-err}") || fail "no event $1: $(cat "${2:-err}")"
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
booleans() { typed '[tf]' "$@"; }

# await PID COMMAND... waits until COMMAND succeeds, while a process lives and for a minute or so.
await() {
	pid=$1 tries=1200
	shift
	until "$@"; do
		if [ $((tries -= 1)) -eq 0 ] || ! kill -0 "$pid" 2>/dev/null; then
			echo "waited in vain for: $*" >&2
			tail ./*.err >&2
			exit 1
		fi
		sleep 0.05
	done
}

# hold ARG... holds a lock in the background, and returns when it is held.
hold() {
	rm -f held
	"$redlock" run --json "$@" -- sh -c 'echo >held; exec sleep 120' 2>holder.err &
	holder=$!
	await "$holder" test -e held
}

# ended CODE NAME waits for the process whose id is in the variable NAME.
ended() {
	eval "wait \$$2"
	got=$?
	eval "$2="
	[ "$got" -eq "$1" ] || fail "exit code $got instead of $1 of the $2: $(cat "$2.err")"
}

status_fields() {
	strings name kept_until owner since node outcome error
	booleans held partial foreign broken kept no_ttl
	numbers readers token remaining_ms took_us
	says '"nodes":[{'
}

node_fields() {
	strings node standing run_id version error
	numbers quarantine_ms
	booleans durable
}

handle_fields() {
	strings name handle owner
	numbers token ttl_ms remaining_ms
	handle=${said#*'"handle":"'}
	handle=${handle%%'"'*}
}

in_line() {
	is 0 status --json nightly
	case $said in *'"waiting":1'*) ;; *) false ;; esac
}

without_store() {
	is 0 --help
	is 0 help run
	is 0 run -h
	is 0 --version
	is 0 version --json
	strings version go
	for shell in bash zsh fish powershell; do is 0 completion $shell; done
	is 0 init --print-sql --json --namespace mine
	strings sql
	says locks_mine
	is 0 run --demo hello -- true
	is 0 delay-start --json --max-ttl 2s -- echo started
	says started
	event delaying
	strings server because
	numbers max_ttl_ms wait_ms
	event starting
	strings server
	is 78 status
	is 64 nothing
}

start_nodes() {
	"$redlock" up --json --nodes 3 --port "$store" --engine redis >up.out 2>up.err &
	up=$!
	await "$up" test -s up.out
	said=$(cat up.out)
	says '"engine":"redis"' '"nodes":["redis://'
	for i in 0 1 2; do nodes=${nodes:+$nodes,}redis://127.0.0.1:$((store + i)); done
}

setup() {
	is 0 init --json
	node_fields
	is 0 status --json
	node_fields
	says '"standing":"ok"'
	is "$1" doctor --json --verbose
	strings node check severity text remedy
	is 0 init --nodes "$tls_url" --namespace "$REDLOCK_NAMESPACE-tls" --tls-ca "$ca" --tls-cert "$cert" --tls-key "$key"
}

running() {
	is 7 run --json --ttl 20s --owner me --grace 2 --max-hold 1h --wait-all job -- \
		sh -c 'echo "$REDLOCK_HELD $REDLOCK_KEY $REDLOCK_KEYS $REDLOCK_OWNER $REDLOCK_TTL_MS"
			test "$REDLOCK_FENCE" -gt 0 && test "$REDLOCK_FENCES" = "$REDLOCK_FENCE" && exit 7'
	says 'true job job me 20000'
	event acquired
	says '"name":"job"' '"owner":"me"' '"ttl_ms":20000'
	numbers token waited_ms
	event started
	numbers pid
	event ended
	says '"code":7'
	event released
	strings name
}

contention() {
	hold --owner me nightly
	is 75 run --json -n nightly -- true
	event error
	says '"code":75'
	strings error
	is 75 status -q --free nightly
	is 0 list --json 'night*'
	status_fields
	says '"name":"nightly"' '"held":true' '"owner":"me"'
	"$redlock" run --json --shared --owner you --wait 2m nightly -- true 2>waiter.err &
	waiter=$!
	await "$waiter" in_line
	status_fields
	says '"line":[{' '"owner":"you"' '"shared":true'
	await "$waiter" grep -qF '"event":"waiting"' waiter.err
	kill "$holder"
	ended 143 holder
	ended 0 waiter
	event waiting waiter.err
	strings name
}

breaking() {
	hold --ttl 6 stuck
	is 0 break --json stuck
	says '"name":"stuck"' '"held":true' '"kept":false'
	strings owner
	ended 79 holder
	event stopping holder.err
	strings name because
	numbers grace_ms remaining_ms
	is 0 break --now stuck
	is 0 status --free stuck
}

handles() {
	is 0 acquire --json --nonblock --ttl 25 --owner me deploy
	handle_fields
	is 0 extend --json --ttl 30s --owner you "$handle"
	says '"owner":"you"' '"ttl_ms":30000'
	handle_fields
	echo "$handle" >handle
	is 0 release --json - <handle
	says '"name":"deploy"'
	is 79 release "$handle"
}

kept_names() {
	"$redlock" run --json --min-hold 1h --owner me daily -- true 2>holder.err &
	holder=$!
	await "$holder" grep -qF '"event":"kept"' holder.err
	kill "$holder"
	ended 0 holder
	event kept holder.err
	strings name kept_until
	event left holder.err
	numbers remaining_ms
	is 0 status --json daily
	says '"held":true' '"kept":true' '"kept_until":"2'
	is 0 break --json daily
	says '"owner":"me"' '"kept":true'
}

# These flags and exit codes do not depend on the store.
conflicts_and_commands() {
	is 0 acquire -s -w 1m read
	is 0 acquire --shared --wait 1m read
	is 9 acquire -n -E 9 read
	is 9 acquire -n --conflict-exit-code 9 read
	is 0 run -n -s read -- true
	is 9 run -w 0.2 -E 9 --quiet --if-held fail read -- true
	is 9 run --nonblock --conflict-exit-code 9 -v read -- true
	is 0 run --json -n --if-held skip read -- false
	event skipped
	strings name
	is 0 acquire "$(printf 'odd\377')"
	is 0 list --json
	says '"name_base64":"b2Rk/w=="' '"readers":2'
	is 126 run job -- /
	is 127 run job -- no-such-command
	is 124 run --json --max-hold 1s --grace 0.1 job -- sh -c 'trap "" TERM; exec sleep 120'
}

redis_settings() {
	printf 'nodes: %s\nnamespace: one\ncluster: mine\nmax-ttl: 10s\nquorum: 3\nplain-keys: true\n' "$nodes" >my.yaml
	chmod 600 my.yaml
	is 0 init --namespace one --cluster mine --max-ttl 10s --quorum 3 --plain-keys
	(unset REDLOCK_NODES REDLOCK_NAMESPACE && "$redlock" --config my.yaml status >/dev/null) || fail '--config fails'
	is 78 run --quorum 3 job -- true
	is 77 status --nodes "$(echo "$nodes" | sed 's,redis://,redis://nobody:wrong@,g')"
	is 0 init --force --durable=false
	is 78 init --durable # they keep nothing on disk
	is 0 init --json --reconfigure --nodes "${nodes%%,*}" --old "${nodes#*,}"
	says '"standing":"quarantined"' '"standing":"fenced"'
	kill "$up"
	ended 0 up
	"$redlock" up --nodes 1 --port "$store" --engine embedded >up.env 2>up.err &
	up=$!
	await "$up" test -s up.env
	said=$(cat up.env)
	says "REDLOCK_NODES=redis://127.0.0.1:$store"
	kill "$up"
	ended 0 up
	is 69 run --connect-wait 0.1 job -- true
}

said='' nodes='' doctor=0
case $store in
*://*) nodes=$store ;;
*)
	without_store
	start_nodes
	;;
esac
export REDLOCK_NODES="$nodes"
case $store in postgres:*) doctor=1 ;; esac # the servers of tests run without fsync

setup $doctor
running
contention
breaking
case $store in
zk:*)
	is 64 acquire deploy
	is 64 run --min-hold 1h daily -- true
	;;
*)
	handles
	kept_names
	;;
esac
case $store in
*://*) is 64 status --quorum 2 ;;
*)
	conflicts_and_commands
	redis_settings
	;;
esac
[ "$failed" -eq 0 ]
