#!/bin/sh
# Installs what the tests need and the machine does not have: redis-server, for
# the clocks of testkit/clockshim/ a C compiler with the headers of libc, for the
# tests of test/interop node and npm, and for those of the other stores PostgreSQL,
# PgBouncer, etcd with etcdctl, ZooKeeper, kazoo and Curator.
#
# Usage:    scripts/install-deps.sh [PACKAGE...]     without packages: those that are missing
# Changes:  nothing if all of them are on PATH, or where Debian has them. Otherwise it
#           names the missing ones and installs them from Debian's (or Ubuntu's) packages,
#           as root or through sudo. The services that come with them are neither started
#           nor enabled: the tests start servers of their own.
# Exit:     0 when all are there; 1, with a message, when one cannot be installed. A user
#           without sudo is told the one line that root has to run.
set -eu

has() { command -v "$1" >/dev/null 2>&1; }

# find_missing prints the packages that the machine lacks.
find_missing() {
	has redis-server || echo redis-server
	# A compiler is of no use without the headers, which are a package of their own.
	echo '#include <time.h>' | cc -E - >/dev/null 2>&1 || echo gcc libc6-dev
	has node || echo nodejs
	has npm || echo npm
	has postgres || ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || echo postgresql
	has pgbouncer || [ -x /usr/sbin/pgbouncer ] || echo pgbouncer
	has etcd || echo etcd-server
	has etcdctl || echo etcd-client
	{ has java && [ -e /usr/share/java/zookeeper.jar ]; } || echo zookeeper
	/usr/bin/python3 -c 'import kazoo' 2>/dev/null || echo python3-kazoo
	[ -e /usr/share/java/curator-recipes.jar ] || echo libcurator-recipes-java
}

# Unquoted: that makes one line of the words.
missing=$(echo ${*:-$(find_missing)})
if [ -z "$missing" ]; then
	exit 0
fi

fail() {
	echo "install-deps: $*" >&2
	echo "install-deps: install redis-server 7.0 or newer, a C compiler (cc) with the headers of libc, node 18 or newer, npm, PostgreSQL 15 or newer, PgBouncer, etcd and etcdctl so that they are on PATH, ZooKeeper, kazoo and Curator where Debian has them, and run this again" >&2
	exit 1
}

# The line names the packages, because root may have on its PATH what the user lacks.
ask_root() {
	script=$(cd "$(dirname "$0")" && pwd | sed "s/'/'\\\\''/g")/install-deps.sh
	echo "install-deps: installing takes root. Have root run this line, then try again:" >&2
	echo "sh '$script' $missing" >&2
	exit 1
}

has apt-get || fail "missing: $missing, and this machine has no apt-get"

echo "install-deps: to be installed with apt-get: $missing"
sudo=
if [ "$(id -u)" -ne 0 ]; then
	sudo="sudo"
	# This is where sudo asks for a password, so that a refusal changes nothing.
	{ has sudo && sudo true; } || ask_root
fi

# Debian asks this file before a package may start a service; 101 means no. One
# that is there already is put back afterwards, whatever happens.
policy=/usr/sbin/policy-rc.d
aside="$policy.before-redlock"
restore() {
	$sudo rm -f "$policy"
	if [ -e "$aside" ]; then
		$sudo mv "$aside" "$policy"
	fi
}
[ ! -e "$aside" ] || fail "$aside is left from an earlier run: move it back to $policy"
trap restore EXIT
trap 'exit 1' HUP INT TERM
if [ -e "$policy" ]; then
	$sudo mv "$policy" "$aside"
fi
printf '#!/bin/sh\nexit 101\n' | $sudo tee "$policy" >/dev/null
$sudo chmod 755 "$policy"

# </dev/null: a question would wait for ever where nobody can answer.
$sudo env DEBIAN_FRONTEND=noninteractive apt-get update -q </dev/null ||
	fail "apt-get update failed"
# Unquoted: it is a list of words.
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing </dev/null ||
	fail "apt-get install $missing failed"
for service in redis-server postgresql pgbouncer etcd-server prometheus; do
	case $missing in
	*"$service"*)
		[ "$service" != etcd-server ] || service=etcd
		$sudo update-rc.d "$service" disable >/dev/null ||
			fail "the service $service could not be disabled"
		;;
	esac
done
