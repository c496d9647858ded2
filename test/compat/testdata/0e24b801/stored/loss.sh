#!/bin/sh
# Has the released command write the Redis key lost, by flushing a server under holders with a max-ttl of 30 minutes.
#
# Usage:    loss.sh REDLOCK FOLDER    with one empty Redis server in REDLOCK_NODES; needs redis-cli
# Changes:  flushes the server; leaves the namespaces redlock and restored in quarantine
# Exit:     0, or the exit code of what failed
set -eu

redlock=$1
cd "$2"

holders=''
for namespace in redlock restored; do
	"$redlock" init --force --namespace $namespace --max-ttl 30m
	"$redlock" run --namespace $namespace --max-ttl 30m --ttl 5s --owner ann job -c 'echo >held; exec sleep 600' &
	holders="$holders $!"
	until [ -e held ]; do
		kill -0 $!
		sleep 0.1
	done
	rm held
done
redis-cli -u "$REDLOCK_NODES" FLUSHALL

both_lost() { [ "$(redis-cli -u "$REDLOCK_NODES" EXISTS redlock:lost restored:lost)" -eq 2 ]; }
until both_lost; do sleep 0.1; done
for holder in $holders; do kill "$holder"; done # they survive the flush
wait

# This stores the default max-ttl, but the quarantine must still cover the lost leases.
"$redlock" init --namespace restored 2>said &
until grep -qs 'init waits until locks work' said; do
	kill -0 $!
	sleep 0.1
done
kill $!
wait
rm said
both_lost
