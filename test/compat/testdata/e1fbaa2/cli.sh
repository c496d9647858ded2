#!/bin/sh
# Uses the subcommands and flags of e1fbaa2 that the scripts of earlier releases do not, and checks
# exit codes and the fields of the JSON. Later versions have to pass it, so nothing here is changed
# to suit them.
#
# Usage:    cli.sh REDLOCK URL [PORT]
#           REDLOCK is the absolute path of the command, and URL leads to a store. With a free PORT
#           the script also runs the checks that do not depend on the store.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new; starts processes that listen on
#           127.0.0.1, and ends them
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1 port=${3:-}
export REDLOCK_NODES="$2"
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 said='' first='' second=''

finish() {
	for pid in $first $second; do kill "$pid" 2>/dev/null; done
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

# start NAME ARG... starts redlock in the background. Its id goes into the variable NAME, and its
# output into NAME.out and NAME.err.
start() {
	name=$1
	shift
	: >"$name.out"
	: >"$name.err"
	"$redlock" "$@" >>"$name.out" 2>>"$name.err" &
	eval "$name=$!"
}

# await PID COMMAND... waits until COMMAND succeeds, while a process lives and for a minute or so.
await() {
	pid=$1 tries=600
	shift
	until "$@"; do
		if [ $((tries -= 1)) -eq 0 ] || ! kill -0 "$pid" 2>/dev/null; then
			echo "waited in vain for: $*" >&2
			tail ./*.err >&2
			exit 1
		fi
		sleep 0.1
	done
}

# await_event NAME EVENT waits for an event of a process from start, and has the checks look at it.
await_event() {
	eval "await \$$1 grep -qF '\"event\":\"$2\"' $1.err"
	event "$2" "$1.err"
}

# stop CODE NAME sends TERM to a process from start, and compares its exit code.
stop() {
	eval "kill \$$2"
	ended "$@"
}

ended() {
	eval "wait \$$2"
	got=$?
	eval "$2="
	[ "$got" -eq "$1" ] || fail "exit code $got instead of $1 of the $2 process: $(cat "$2.err")"
}

hold='echo held; exec sleep 120'

one_waits() {
	is 0 status --json "$1"
	case $said in *'"waiting":1'*) ;; *) false ;; esac
}

slots() {
	start first run --slots 1 --owner me import -c "$hold"
	await "$first" test -s first.out
	is 75 run -n --slots 1 import -- true
	is 0 run --json -n --slots 2 import -c 'echo "$REDLOCK_SLOT $REDLOCK_KEY"'
	says '1 import#1'
	event acquired
	says '"name":"import#1"'
	is 75 status --free --slots 1 import
	is 0 status --json --free --slots 2 import
	says '"slots":[{"slot":0,' '"name":"import#0"' '"owner":"me"' '{"slot":1,'
	start second run --slots 1 --owner you import -- true
	await "$second" one_waits import
	says '"line":[{' '"owner":"you"'
	stop 143 first
	ended 0 second
}

periods() {
	is 3 run --every 24h --retry-failed nightly -c 'exit 3'
	is 4 run --every 24h --owner me nightly -c 'exit 4'
	is 0 run --json --every 24h nightly -- false
	event skipped
	says '"name":"nightly"'
	is 75 run --json -n nightly -- true
	event error
	strings kept_until
	is 0 break --json nightly
	says '"owner":"me"' '"kept":true'
}

leading() {
	start first lead --json --ttl 6 --owner me --grace 1 --wait-all api -- sh -c "$hold"
	await "$first" test -s first.out
	await_event first leading
	says '"name":"api"' '"owner":"me"'
	numbers token
	start second lead --json --owner you api -c 'test "$REDLOCK_FENCE" -gt 0 && exit 7'
	await_event second waiting
	says '"owner":"me"'
	is 0 break api
	await_event first lost
	strings name error
	ended 7 second
	stop 143 first
}

monitoring() {
	start first monitor --json --listen 127.0.0.1:0
	await "$first" test -s first.out
	said=$(cat first.out)
	says '"url":"http://127.0.0.1:'
	stop 0 first
}

help_and_refusals() {
	for subcommand in acquire break completion delay-start doctor extend help init lead list monitor release run status up version; do
		is 0 "$subcommand" --help
	done
	is 0 lead --demo hello -- true
	is 64 run --slots 257 import -- true
	is 64 run --slots 2 -s import -- true
	is 64 run --every 24h -w 5 nightly -- true
	is 64 run -u lock -- true
}

flock_lines() {
	is 0 acquire -s read
	is 0 run -x -s -n read -- true
	is 75 run -s -x --nb read -- true
	is 75 run -s -e --nonblocking read -- true
	is 1 run -q -E 1 -s --exclusive --timeout 0.1 read -- true
	is 75 acquire -s -x --nb read
	is 75 acquire -s -e --nonblocking read
	is 75 acquire -s --exclusive --timeout 0.1 read
	is 5 run -xn /var/lock/report -c 'exit 5'
	is 5 run -o -F /var/lock/report --command 'exit 5'
	is 0 run --close --no-fork /var/lock/report true
}

# The command exits with the status of its worker, which must end by TERM and not by USR1.
signals() {
	start first run --signal-main daemon -c 'sleep 120 & trap "kill $!; wait $!; exit \$?" USR1; echo held; wait'
	await "$first" test -s first.out
	kill -USR1 "$first"
	ended 143 first
}

# This needs a server that it can stop.
best_effort_and_outage() {
	export REDLOCK_NODES="redis://127.0.0.1:$port"
	start first up --nodes 1 --port "$port" --engine redis
	await "$first" test -s first.out
	export REDLOCK_NAMESPACE=undeclared
	is 0 run --best-effort -n --ttl 15m job -- true
	printf 'best-effort: true\n' >my.yaml
	chmod 600 my.yaml
	is 0 run --config my.yaml -n job -- true
	is 69 run -w 0.1 job -- true
	stop 0 first
	start first lead --json --connect-wait 0.1 api -- true
	await_event first retrying
	strings name error
	stop 143 first
}

is 0 init
slots
leading
monitoring
case $REDLOCK_NODES in
zk:*) is 64 run --every 24h nightly -- true ;;
*) periods ;;
esac
if [ -n "$port" ]; then
	help_and_refusals
	flock_lines
	signals
	best_effort_and_outage
fi
[ "$failed" -eq 0 ]
