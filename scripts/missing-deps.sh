#!/bin/sh
# Prints the Debian packages that the tests need and the machine lacks, on one line: the servers
# of the four stores, the clients that they are compared with, Python for a recipe, a pager, and a C
# compiler for the clocks of testkit/clockshim. internal/testutil/need has the same names.
#
# Usage:    scripts/missing-deps.sh
# Changes:  nothing.
# Exit:     0.
set -eu

has() { command -v "$1" >/dev/null 2>&1; }

find_missing() {
	has redis-server || echo redis-server
	has postgres || ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || echo postgresql
	has pgbouncer || [ -x /usr/sbin/pgbouncer ] || echo pgbouncer
	has etcd || echo etcd-server
	has etcdctl || echo etcd-client
	{ has java && [ -e /usr/share/java/zookeeper.jar ]; } || echo zookeeper
	/usr/bin/python3 -c 'import kazoo' 2>/dev/null || echo python3-kazoo
	[ -e /usr/share/java/curator-recipes.jar ] || echo libcurator-recipes-java
	[ -x /usr/bin/python3 ] || echo python3
	has less || echo less
	# A compiler is of no use without the headers, which are a package of their own.
	echo '#include <time.h>' | cc -E - >/dev/null 2>&1 || echo gcc libc6-dev
}

# Unquoted: that makes one line of the words.
echo $(find_missing)
