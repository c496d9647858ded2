#!/bin/sh
# Has the released command write the Redis keys needs and adopted, and the mark of a self-stored
# configuration, with a namespace for each case.
#
# Usage:    modes.sh REDLOCK FOLDER    with empty, durable Redis nodes in REDLOCK_NODES
# Changes:  the default namespace and those below; leaves four locks for an hour
# Exit:     0, or the exit code of what failed
set -eu

redlock=$1
cd "$2"

# These clients release their locks, so only the key needs shows what they need.
"$redlock" run --best-effort --namespace long --ttl 10m job -- true
"$redlock" run --best-effort --namespace plain --plain-keys job -- true
"$redlock" run --best-effort --namespace quorum --quorum 3 job -- true
"$redlock" run --best-effort --namespace several job -- true
"$redlock" run --best-effort --namespace several --plain-keys job -- true

# A checked client stores its configuration after a quarantine. That does not bind the longer leases.
"$redlock" acquire --best-effort --ttl 1h --owner ann exclusive
"$redlock" run --max-ttl 4s job -- true
"$redlock" acquire --best-effort --ttl 1h --owner bob --shared shared

# These leases are older than the configuration, and longer than its max-ttl.
export REDLOCK_NAMESPACE=switched
"$redlock" acquire --best-effort --ttl 1h --owner ann exclusive
"$redlock" acquire --best-effort --ttl 1h --owner bob --shared shared
"$redlock" init --force --durable
