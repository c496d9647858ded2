#!/bin/sh
# Looks for tests that fail only now and then. It repeats them in a new order each round, beside
# a busy loop on each processor. Every second round runs without the race detector, because the
# faster code meets other orders of events.
#
# Usage:    scripts/flaky.sh ROUNDS FOLDER HEAVY LIGHT [flags of go test]
#           HEAVY lists the packages that run one at a time, and LIGHT those that run side by side.
# Changes:  writes the output of each round into FOLDER, in place of earlier ones.
# Exit:     0 if all rounds passed. Otherwise 1, after a list of what failed, with the seed
#           for -shuffle. 2 for bad arguments.
set -eu

case ${1:-} in
'' | 0* | *[!0-9]*)
	echo "flaky: the number of rounds must be 1 or more, not '${1:-}'" >&2
	exit 2
	;;
esac
rounds=$1 logs=${2:?the folder for the output} heavy=${3:?the heavy packages} light=${4:?the light packages}
shift 4
mkdir -p "$logs"
rm -f "$logs"/round-*.log

load=
trap 'kill $load 2>/dev/null' EXIT
trap 'exit 1' HUP INT TERM
for _ in $(seq "$(getconf _NPROCESSORS_ONLN)"); do
	# The loop also ends by itself if this script is killed.
	while kill -0 $$ 2>/dev/null; do :; done &
	load="$load $!"
done

failed=
for round in $(seq "$rounds"); do
	log=$logs/round-$round.log
	flags="-shuffle=$(($(date +%s) + round))"
	[ $((round % 2)) = 0 ] || flags="-race $flags"
	began=$(date +%s)
	outcome=passed
	# Unquoted: they are lists of words.
	"${GO:-go}" test -count=1 $flags "$@" -p 1 $heavy >"$log" 2>&1 || outcome=FAILED
	"${GO:-go}" test -count=1 $flags "$@" $light >>"$log" 2>&1 || outcome=FAILED
	echo "flaky: round $round of $rounds ($flags) $outcome in $(($(date +%s) - began)) s"
	if [ $outcome = FAILED ]; then
		failed="$failed
$log ($flags)
$(grep -E '^ *--- FAIL|^FAIL.|^panic:' "$log" || tail -n 5 "$log")"
	fi
done

if [ -n "$failed" ]; then
	echo "flaky: what failed:$failed"
	exit 1
fi
echo "flaky: no failure"
