#!/bin/sh
# Runs a program that creates network namespaces, as root or through sudo. It is meant for go's flag
# -exec, so that the compiler runs as the user and leaves no files of root in Go's caches.
#
# Usage:    scripts/as-root.sh PROGRAM [ARGUMENT...]
# Changes:  installs Redis, iproute2 and nftables if they are missing: see install-deps.sh.
# Exit:     that of the program; 1, with a message, if it cannot run here.
set -eu

has() { command -v "$1" >/dev/null 2>&1; }

fail() {
	echo "as-root: the tests with real partitions cannot run: $*" >&2
	exit 1
}

[ "$(uname -s)" = Linux ] || fail "they need Linux"
sudo=
if [ "$(id -u)" -ne 0 ]; then
	sudo=sudo
	{ has sudo && sudo true; } || fail "they need root or sudo"
fi

PATH=$PATH:/usr/sbin:/sbin
missing=
has redis-server || missing="$missing redis-server"
has ip || missing="$missing iproute2"
has nft || missing="$missing nftables"
# Unquoted: it is a list of words.
[ -z "$missing" ] || sh "$(dirname "$0")/install-deps.sh" $missing

$sudo unshare --net true || fail "root may not create network namespaces; a container needs --privileged"

# sudo would replace both variables.
exec $sudo env PATH="$PATH" TMPDIR="${TMPDIR:-/tmp}" "$@"
