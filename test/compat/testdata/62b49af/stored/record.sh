#!/bin/sh
# Has the released command take locks in an empty store, and notes what it was told.
#
# Usage:    record.sh REDLOCK FOLDER    with the store in REDLOCK_NODES
# Changes:  leaves locks in the store for half an hour; writes tokens.txt, handles.jsonl and
#           list.jsonl in FOLDER
# Exit:     0, or the exit code of what failed
set -eu

redlock=$1
mkdir -p "$2"
cd "$2"
rm -f tokens.txt handles.jsonl
export REDLOCK_MAX_TTL=30m REDLOCK_TTL=30m
note='echo "$REDLOCK_FENCE $REDLOCK_KEY" >>tokens.txt'

# die_holding ARG... kills a redlock that holds a lock.
die_holding() {
	"$redlock" run "$@" -- sh -c "$note; echo >held; exec sleep 600" &
	until [ -e held ]; do sleep 0.1; done
	kill -KILL $!
	rm held
}

"$redlock" run --owner al free -- sh -c "$note"
die_holding --owner ann 'invoice/42 ü%'
die_holding --owner bob broken
"$redlock" break broken
die_holding --shared --owner ed shared
case $REDLOCK_NODES in
zk:*) die_holding --shared --owner ed shared ;;
*)
	"$redlock" acquire --json --shared --owner ed shared >>handles.jsonl
	"$redlock" extend --json --owner cy "$("$redlock" acquire --owner cy extended)" >>handles.jsonl
	"$redlock" run --json --owner di --min-hold 168h kept -- sh -c "$note" 2>events &
	until grep -qs '"event":"kept"' events; do sleep 0.1; done
	kill $!
	wait $!
	rm events
	;;
esac
"$redlock" list --json >list.jsonl
