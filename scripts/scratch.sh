#!/bin/sh
# Prints the folder for the files of tests and their servers: one in memory, if that has 4 GB free
# and lets programs run. A busy disk can hold a server up for longer than a lease lasts.
#
# Usage:    TMPDIR=$(sh scripts/scratch.sh) go test ...
# Changes:  nothing.
# Exit:     0.
set -eu

free=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }')
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && [ "${free:-0}" -gt 4000000 ] && ! grep -qs ' /dev/shm .*noexec' /proc/mounts; then
	echo /dev/shm
else
	echo "${TMPDIR:-/tmp}"
fi
