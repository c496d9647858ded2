#!/bin/sh
# Uses the flags of fcf2b8a that the scripts of earlier releases do not, and checks exit codes, events
# and the fields of the JSON. Later versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK URL [TLS_URL CA CERT KEY]
#           REDLOCK is the absolute path of the command, and URL leads to a store. With several Redis
#           nodes the script also runs the checks that do not depend on the store. TLS_URL leads to
#           the first server, which wants CERT.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new, and those that begin with its name
#           and a hyphen; starts a process that listens on 127.0.0.1, and ends it
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1 tls_url=${3:-} ca=${4:-} cert=${5:-} key=${6:-}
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

# The next tick is months away, so that no period ends during the script.
month=$(date -u +%m)
yearly="CRON_TZ=UTC 0 0 1 $(((${month#0} + 5) % 12 + 1)) *"

schedules() {
	is 3 run --schedule "$yearly" --retry-failed report -c 'exit 3'
	is 4 run --schedule "$yearly" --owner me report -c 'exit 4'
	is 0 run --json --schedule "$yearly" report -- false
	event skipped
	says '"name":"report"'
	is 0 status --json report
	says '"held":true' '"kept":true' '"owner":"me"' '"kept_until":"2'
	is 0 break report
	is 0 run --schedule "$yearly" --retry-failed report -- echo ran
	says ran
	is 0 run --schedule "$yearly" --retry-failed report -- false
}

# The second host waits for the first one's outcome, and takes over when that fails.
retrying() {
	start first run --schedule "$yearly" --retry-failed backup -c "$hold"
	await "$first" test -s first.out
	is 75 run --schedule "$yearly" --retry-failed -w 0.2 backup -- true
	start second run --json --schedule "$yearly" --retry-failed -w 2m backup -c 'exit 6'
	await_event second waiting
	stop 143 first
	ended 6 second
}

# tick_exits CODE FLAG... starts a job that is due every second, and reports whether it exits with CODE.
# A busy machine may not answer within so short a period, so the caller repeats it.
tick_exits() {
	want=$1
	shift
	"$redlock" run --json --schedule 'CRON_TZ=UTC * * * * * *' --ttl 20 "$@" slow -- false 2>err
	[ $? -eq "$want" ]
}

overdue() {
	start first run --owner me slow -c "$hold"
	await "$first" test -s first.out
	await "$first" tick_exits 75
	event overdue
	says '"name":"slow"' '"owner":"me"'
	strings since
	numbers age_ms
	await "$first" tick_exits 9 -E 9
	await "$first" tick_exits 0 --if-held skip
	event overdue
	stop 143 first
}

# status and break find the slots without being told their number.
slots() {
	start first run --slots 3 --owner me import -c "$hold"
	await "$first" test -s first.out
	is 0 status --json import
	says '"held":false' '"slots":[{"slot":0,' '"name":"import#0"' '"owner":"me"'
	is 0 break --json import
	says '"held":false' '"slots":[{"slot":0,' '"name":"import#0"' '"owner":"me"'
	stop 143 first
}

self_signed() {
	set -- init --nodes "$tls_url" --namespace "$REDLOCK_NAMESPACE-tls" --tls-cert "$cert" --tls-key "$key"
	is 0 "$@" --tls-insecure
	is 78 "$@" --tls-insecure --tls-ca "$ca"
	printf 'tls-insecure: true\n' >my.yaml
	chmod 600 my.yaml
	is 0 "$@" --config my.yaml
	REDLOCK_TLS_INSECURE=true "$redlock" "$@" >/dev/null 2>err || fail "REDLOCK_TLS_INSECURE fails: $(cat err)"
}

# The command exits with the status of its worker, which must end by USR2 and not by TERM.
kill_modes() {
	daemon='sleep 120 & trap "kill -USR2 $!; wait $!; exit \$?" TERM; echo held; wait'
	for subcommand in run lead; do
		start first "$subcommand" --kill-mode mixed daemon -c "$daemon"
		await "$first" test -s first.out
		stop 140 first
		is 0 "$subcommand" --kill-mode control-group daemon -- true
		is 64 "$subcommand" --kill-mode mixed --wait-all daemon -- true
	done
}

process_events() {
	start first run --json --wait-all workers -c 'until [ -e finished ]; do sleep 0.1; done & exit 5'
	await_event first background
	strings name because
	: >finished
	ended 5 first
	start first run --json --ttl 6 --grace 0.1 stubborn -c "trap '' TERM; $hold"
	await "$first" test -s first.out
	kill "$first"
	await_event first ending
	strings name because
	numbers pid
	is 0 break stubborn
	await_event first killed
	strings name
	ended 79 first
}

monitoring() {
	start first monitor --json --listen 127.0.0.1:0 --long-lived scheduler --long-lived 'leader/*'
	await "$first" test -s first.out
	said=$(cat first.out)
	says '"url":"http://127.0.0.1:'
	stop 0 first
}

refusals() {
	is 64 run --schedule '0 3 * *' nightly -- true
	is 64 run --schedule @daily --every 24h nightly -- true
	is 64 run --schedule @daily -s nightly -- true
	is 64 run --schedule @daily --slots 2 nightly -- true
	is 64 run --schedule @daily --min-hold 1h nightly -- true
	is 0 run --json --every 24 ambiguous -- true
	event 'ambiguous period'
	strings because
	is 78 run --nodes "${REDLOCK_NODES%%,*}/99" job -- true # no such database
}

node_states() {
	export REDLOCK_NAMESPACE="$REDLOCK_NAMESPACE-nodes"
	is 69 status --json
	says '"standing":"new"'
	is 0 init --json
	says '"standing":"declared"'
	is 78 status --json --max-ttl 10s
	says '"standing":"mismatch"'
	is 0 doctor --json --verbose
	for check in reachable login permissions version mode role distinct eviction writes keys \
		configuration declared quarantine counters persistence votes; do
		says "\"check\":\"$check\""
	done
}

is 0 init
slots
[ -z "$tls_url" ] || self_signed
case $REDLOCK_NODES in
zk:*) is 64 run --schedule @daily nightly -- true ;;
*)
	schedules
	retrying
	overdue
	;;
esac
case $REDLOCK_NODES in
redis://*,*)
	kill_modes
	process_events
	monitoring
	refusals
	node_states
	;;
esac
[ "$failed" -eq 0 ]
