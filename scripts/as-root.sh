#!/bin/sh
# Runs a program that creates network namespaces, as root or through sudo. It is meant for go's flag
# -exec, so that the compiler runs as the user and leaves no files of root in Go's caches.
#
# Usage:    scripts/as-root.sh PROGRAM [ARGUMENT...]
# Changes:  nothing.
# Exit:     that of the program; 1, with a message, if it cannot run here.
set -eu

fail() {
	echo "as-root: the tests with real partitions cannot run: $*" >&2
	exit 1
}

[ "$(uname -s)" = Linux ] || fail "they need Linux"
sudo=
if [ "$(id -u)" -ne 0 ]; then
	sudo=sudo
	sudo true || fail "they need root or sudo"
fi

PATH=$PATH:/usr/sbin:/sbin
$sudo unshare --net true || fail "root may not create network namespaces; a container needs --privileged"

# sudo would replace PATH and TMPDIR. With CI=true a test fails instead of skipping, because it was asked for.
exec $sudo env CI=true PATH="$PATH" TMPDIR="${TMPDIR:-/tmp}" "$@"
