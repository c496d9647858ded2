#!/bin/sh
# Checks the exit codes, events and JSON fields that are new in cac064ac, which has no new flags. Later
# versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK URL
#           REDLOCK is the absolute path of the command, and URL leads to a store. With several Redis
#           nodes the script also runs the checks that do not depend on the store.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new, and those that begin with its name
#           and a hyphen
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1
export REDLOCK_NODES="$2"
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 said=''

trap 'rm -rf "$dir"' EXIT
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

# silent checks that the last command printed nothing, so that cron would send no mail.
silent() {
	said=$said$(cat err)
	[ -z "$said" ] || fail 'unexpected output'
}

# The previous tick and the next one are both months away.
month=$(date -u +%m)
yearly="0 0 1 $(((${month#0} + 5) % 12 + 1)) *"

# A skip long after its tick is reported, unless the schedule names its time zone.
late_skips() {
	export TZ=UTC
	is 3 run --schedule "$yearly" report -c 'exit 3'
	is 0 run --json --schedule "$yearly" report -- false
	event skipped
	event 'off schedule'
	says '"name":"report"' '"zone":"UTC"'
	numbers off_ms
	is 0 run --schedule "CRON_TZ=UTC $yearly" report -- false
	silent
}

# These are only warnings, so the command still runs.
warnings() {
	export TZ=Europe/Nowhere
	is 3 run --json --schedule "$yearly" backup -c 'exit 3'
	event 'unknown zone'
	says '"name":"backup"' '"tz":"Europe/Nowhere"'
	unset TZ
	for subcommand in run lead; do
		is 0 "$subcommand" --json -- env echo ran
		says ran
		event 'ambiguous name'
		says '"name":"env"'
		strings because
	done
}

# status NAME starts no quarantine on empty servers.
inspecting() {
	set -- --best-effort=false --namespace "$REDLOCK_NAMESPACE-empty" --json
	is 0 status "$@" job
	says '"held":false'
	is 69 status "$@"
	says '"standing":"new"'
}

# switching NAME FLAG has init refuse to shut out a best-effort client with FLAG, until it is forced.
switching() {
	namespace=--namespace=$REDLOCK_NAMESPACE-$1
	is 0 run "$namespace" --best-effort "$2" job -- true
	is 78 init "$namespace" --best-effort=false --json
	says '"standing":"mismatch"'
	strings node error
	is 0 run "$namespace" --best-effort "$2" -n job -- true
	is 0 init "$namespace" --best-effort=false --force
	is 0 run "$namespace" --best-effort=false -n job -- true
	is 78 run "$namespace" --best-effort "$2" -n job -- true
}

is 0 init
is 0 run --ttl 20.0005 job -- true
case $REDLOCK_NODES in
zk:*) ;;
*) late_skips ;;
esac
case $REDLOCK_NODES in
redis*)
	inspecting
	switching long --ttl=10m
	;;
esac
case $REDLOCK_NODES in
redis://*,*)
	switching plain --plain-keys
	warnings
	;;
esac
[ "$failed" -eq 0 ]
