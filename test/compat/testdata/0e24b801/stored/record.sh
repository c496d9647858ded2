#!/bin/sh
# Has the released command set up an empty store and take locks in it, and notes what it printed.
#
# Usage:    record.sh REDLOCK FOLDER    with the store in REDLOCK_NODES
# Changes:  leaves locks in the store for half an hour; writes tokens.txt, handles.jsonl and
#           list.jsonl in FOLDER; on ZooKeeper also uses the namespace private
# Exit:     0, or the exit code of what failed
set -eu

redlock=$1
mkdir -p "$2"
cd "$2"
rm -f tokens.txt handles.jsonl
export REDLOCK_MAX_TTL=30m REDLOCK_TTL=30m
note='echo "$REDLOCK_FENCE $REDLOCK_KEY" >>tokens.txt'

# die_holding SUBCOMMAND ARG... kills a redlock that holds a lock.
die_holding() {
	"$redlock" "$@" -- sh -c "$note; echo >held; exec sleep 600" &
	until [ -e held ]; do
		kill -0 $!
		sleep 0.1
	done
	kill -KILL $!
	rm held
}

case $REDLOCK_NODES in
redis://*,*)
	# A reconfiguration leaves a history on the nodes. --force ends its quarantine.
	"$redlock" init --force --max-ttl 40m
	"$redlock" init --reconfigure
	"$redlock" init --force --durable
	;;
*) [ "${REDLOCK_BEST_EFFORT:-}" = true ] || "$redlock" init --force ;;
esac

"$redlock" run --owner al free -- sh -c "$note"
die_holding run --owner ann 'invoice/42 ü%'
die_holding run --owner bob broken
"$redlock" break broken
die_holding run --shared --owner ed shared
die_holding run --slots 3 --owner fay import
die_holding run --slots 3 --owner gus import
die_holding lead --owner hal leader
# The order is not alphabetical, so only the stored tokens can tell it.
for owner in 'zoë at home' lea max; do
	die_holding run --shared --owner "$owner" report
done
case $REDLOCK_NODES in
zk:*)
	die_holding run --shared --owner ed shared
	REDLOCK_NODES="zk://ann:secret@${REDLOCK_NODES#zk://}" "$redlock" run --namespace private job -- true
	;;
*)
	"$redlock" acquire --json --shared --owner ed shared >>handles.jsonl
	"$redlock" extend --json --ttl 30m "$("$redlock" acquire --owner cy extended)" >>handles.jsonl
	"$redlock" run --schedule 'CRON_TZ=UTC @weekly' --owner ivy weekly -- sh -c "$note"
	"$redlock" run --schedule 'CRON_TZ=UTC 0 0 29 2 *' --owner jo leap-day -- sh -c "$note"
	"$redlock" run --schedule 'CRON_TZ=UTC 0 0 29 2 *' --retry-failed --owner kim succeeded -- sh -c "$note"
	"$redlock" run --schedule 'CRON_TZ=UTC 0 0 29 2 *' --owner ned failed -- sh -c "$note; exit 3" || [ $? -eq 3 ]
	"$redlock" run --json --owner di --min-hold 168h kept -- sh -c "$note" 2>events &
	until grep -qs '"event":"kept"' events; do sleep 0.1; done
	kill $!
	wait $!
	rm events
	;;
esac
"$redlock" list --json >list.jsonl
