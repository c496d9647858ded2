#!/bin/sh
# Installs other servers than that on PATH, for the tests: the newest Redis and the
# newest Valkey, Redis 6.2, which is the oldest that conda-forge has, Kvrocks, and
# PostgreSQL 18, because Debian 12's version has no direct TLS.
#
# Usage:    scripts/install-servers.sh
# Changes:  installs them from conda-forge into bin/servers/, with micromamba, and
#           brings them up to date. Without micromamba, nothing.
# Exit:     0, also when there is no micromamba or conda-forge cannot be reached: it says
#           so, and the tests use those that are in bin/servers/. 1, with a message, when
#           an installation fails.
set -eu

cd "$(dirname "$0")/.."
servers=bin/servers

# program FOLDER prints the path of the server in it.
program() {
	case $1 in
	kvrocks) echo "$servers/$1/bin/kvrocks" ;;
	postgres-18) echo "$servers/$1/bin/postgres" ;;
	*) echo "$servers/$1/bin/redis-server" ;;
	esac
}

left_out() {
	echo "install-servers: $*"
	for dir in newest-redis newest-valkey redis-6.2 kvrocks postgres-18; do
		[ -x "$(program "$dir")" ] || echo "install-servers: LEFT OUT of the tests: $dir"
	done
	exit 0
}

# install FOLDER PACKAGE installs the newest version that fits, in place of an older one.
install() {
	how=update # create would first remove what is there
	[ -x "$(program "$1")" ] || how=create
	if ! said=$(MAMBA_REMOTE_MAX_RETRIES=1 micromamba $how -y -p "$PWD/$servers/$1" --override-channels -c conda-forge "$2" </dev/null 2>&1); then
		case $said in
		*"Download error"* | *" not loaded"*) left_out "conda-forge cannot be reached" ;;
		esac
		echo "install-servers: $2 cannot be installed:" "$said" >&2
		exit 1
	fi
	echo "install-servers: $("$(program "$1")" --version | cut -d' ' -f1-3)"
}

command -v micromamba >/dev/null 2>&1 || left_out "micromamba is not installed"
install newest-redis redis-server
install newest-valkey valkey-server
[ -x "$(program redis-6.2)" ] || install redis-6.2 redis-server=6.2.6
[ -x "$(program kvrocks)" ] || install kvrocks kvrocks
[ -x "$(program postgres-18)" ] || install postgres-18 postgresql=18
