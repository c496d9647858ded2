#!/bin/sh
# Names the tests of make test-race that this user lacks the privileges for, and which are skipped.
#
# Usage:    scripts/missing-privileges.sh
# Changes:  nothing.
# Exit:     0.
set -eu

if [ "$(id -u)" != 0 ]; then
	echo "LEFT OUT: the tests with processes and files of several users. To get them, run make test test-race as root."
elif grep -qs '^NoNewPrivs:.1' /proc/self/status; then
	echo "LEFT OUT: the tests with a setuid program. To get them, run make test-race without no_new_privs."
fi
if ! unshare --pid --mount-proc --kill-child true 2>/dev/null; then
	echo "LEFT OUT: the tests of redlock as process 1 and without a shell. To get them, run make test-race on Linux with the right to create PID and mount namespaces."
fi
