#!/bin/sh
# Follows the manual of 0.11. It changes only by the upgrade steps in the changelog.
#
# Usage:    cli.sh REDLOCK URL
#           REDLOCK is the absolute path of the command, whose name is redlock. URL leads to a store.
# Changes:  the namespace $REDLOCK_NAMESPACE and others that begin with it, which must be new
# Exit:     0 if everything was as it should be, or else 1
set -u

PATH=$(dirname "$1"):$PATH url=$2
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 said='' holder=''

trap '[ -z "$holder" ] || kill "$holder"; wait; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

fail() {
	failed=$((failed + 1))
	printf '%s\n\t%s\n' "$1" "$said" >&2
}

# is CODE ARG... runs redlock with ARG... and compares its exit code. Its standard output is then in $said, and its
# standard error in the file err.
is() {
	want=$1
	shift
	said=$(redlock "$@" 2>err)
	got=$?
	[ "$got" -eq "$want" ] || fail "exit code $got instead of $want: redlock $*: $(cat err)"
}

says() {
	for text; do
		case $said in *"$text"*) ;; *) fail "not printed: $text" ;; esac
	done
}

has_fields() {
	for field; do says "\"$field\":"; done
}

has_events() {
	said=$(cat err)
	for event; do says "\"event\":\"$event\""; done
}

# hold ARG... starts a command that keeps its lock until it is stopped. ARG... end with the lock's name.
hold() {
	rm -f holding
	redlock "$@" -- sh -c 'touch holding; exec sleep 600' 2>err &
	holder=$!
	until [ -e holding ] || ! kill -0 "$holder"; do sleep 0.1; done
}

holder_exits() {
	wait "$holder"
	got=$? holder=''
	[ "$got" -eq "$1" ] || fail "the holder's exit code is $got instead of $1"
}

stop_holder() {
	kill "$holder"
	holder_exits 143
}

configure() {
	(umask 022 && printf 'nodes: "%s"\nnamespace: %s\nconnect-wait: 20s\n' "$url" "$REDLOCK_NAMESPACE" >redlock.yaml)
	namespace=$REDLOCK_NAMESPACE
	unset REDLOCK_NAMESPACE
	is 0 init --force --json
	has_fields node standing
	is 0 init
	is 0 status -q
	is 0 version --json
	has_fields version go
	said=$(redlock doctor --json 2>err) # its exit code depends on the servers' settings
	has_fields node check severity text
}

# A new namespace pauses locks, because its server may have lost them.
wait_for_locks() {
	export REDLOCK_NAMESPACE="${namespace}_new"
	redlock init 2>waits &
	holder=$!
	until grep -qs 'init waits until locks work' waits || ! kill -0 "$holder"; do sleep 0.1; done
	is 69 run -w 0.1 deploy -- true
	is 0 init --force
	holder_exits 0
	unset REDLOCK_NAMESPACE
}

run_a_command() {
	is 0 run --json --owner ann deploy -- sh -c 'echo "$REDLOCK_KEY $REDLOCK_KEYS $REDLOCK_OWNER $REDLOCK_HELD $REDLOCK_TTL_MS"'
	says 'deploy deploy ann true 30000'
	has_events acquired started ended released
	is 0 run deploy -- printenv REDLOCK_FENCE
	first=$said
	is 0 run -w 30s deploy -- printenv REDLOCK_FENCE
	[ "$said" -gt "$first" ] || fail "the token is not above $first"
	is 3 run -xn /var/lock/report -c 'cd / && exit 3'
	is 0 run outer -- redlock run inner -- printenv REDLOCK_KEYS
	says outer,inner
	is 64 run outer -- redlock run outer -- true
	is 124 run --max-hold 1s backup -- sleep 600
	is 127 run deploy -- ./missing
	is 64 run -- deploy true
	is 78 run --config '' deploy -- true
}

leave_background_jobs() {
	is 3 run deploy -c '(sleep 0.2; touch finished) >/dev/null & exit 3'
	rm finished || fail 'run has not waited for a background job'
	is 0 run --wait-all deploy -c '(sleep 0.2; touch finished) >/dev/null &'
	rm finished || fail '--wait-all has not waited'
	is 0 run -o deploy -c 'sleep 600 >/dev/null 2>&1 & echo $!'
	server=$said
	is 0 run -n deploy -- true
	kill "$server" || fail '-o has not left the job running'
}

meet_a_holder() {
	hold run --ttl 5s --owner ann deploy
	is 75 run -n deploy -- true
	is 75 run -w 1 deploy -- true
	is 1 run -n -q -E 1 deploy -- true
	is 0 run -n --if-held skip deploy -- false
	is 0 status --json deploy
	says '"held":true' '"owner":"ann"'
	has_fields name token readers remaining_ms kept waiting
	is 0 list --json
	says '"name":"deploy"'
	is 0 break --json deploy
	says '"held":true' '"owner":"ann"'
	holder_exits 79
}

share() {
	hold run --shared index
	is 0 run -n --shared index -- true
	is 75 run -n index -- true
	stop_holder

	hold run --slots 2 import
	is 0 run -n --slots 2 import -- sh -c 'test "$REDLOCK_KEY" = "import#$REDLOCK_SLOT"'
	is 75 run -n --slots 2 import -- redlock run -n --slots 2 import -- true
	stop_holder
}

lead() {
	hold lead --kill-mode mixed scheduler
	is 75 run -n scheduler -- true
	stop_holder
	is 5 lead --json scheduler -- sh -c 'exit 5'
	has_events leading started ended
}

pass_a_handle() {
	export REDLOCK_NAMESPACE="${namespace}_long" REDLOCK_MAX_TTL=1h
	is 0 init --force
	is 0 acquire --ttl 15m --owner pipeline-812 deploy
	first=$said
	is 75 run -n deploy -- true
	is 64 extend "$first"
	is 0 extend --ttl 20s "$first"
	echo "$said" >handle
	is 79 release "$first"
	is 0 release - <handle
	is 0 run -n deploy -- true
	unset REDLOCK_NAMESPACE REDLOCK_MAX_TTL
}

schedule() {
	# The ticks are months away, so that no period ends while the script runs.
	ticks="CRON_TZ=Europe/Berlin 0 3 1 $(date -d '6 months' +%-m) *"
	is 1 run --schedule "$ticks" --retry-failed nightly -- false
	is 0 run --schedule "$ticks" --retry-failed -w 2h nightly -- echo ran
	says ran
	is 0 run --json --schedule "$ticks" nightly -- false
	has_events skipped
	is 0 status --json nightly
	says '"kept":true'
	is 0 break nightly
	is 0 run --schedule "$ticks" nightly -- echo ran
	says ran

	is 1 run --schedule "$ticks" backup -- false
	is 75 run --json --schedule "$ticks" --if-held skip backup -- true
	has_events unfinished
	is 0 status --json backup
	says '"unfinished":true'
	is 0 break backup
	is 0 run --schedule "$ticks" backup -- echo ran
	says ran

	# The hour may end between two starts, but not twice.
	for name in hourly hourly2; do
		is 0 run --every 1h $name -- true
		is 0 run --every 1h $name -- echo ran
		[ -n "$said" ] || break
	done
	[ -z "$said" ] || fail 'a job has run twice in an hour'
	is 64 run --every 24h daily -- true
	is 0 run --json -n --min-hold 2s report -- true
}

configure
case $url in
redis* | postgres*) [ "${REDLOCK_BEST_EFFORT:-}" = true ] || wait_for_locks ;;
esac
run_a_command
leave_background_jobs
meet_a_holder
share
lead
case $url in
zk://*) ;;
*)
	pass_a_handle
	schedule
	;;
esac
[ "$failed" -eq 0 ]
