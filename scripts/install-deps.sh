#!/bin/sh
# Installs servers and tools for the tests.
#
# Usage:    scripts/install-deps.sh [PACKAGE...]
# Changes:  nothing without packages. Otherwise it installs them from Debian's (or Ubuntu's)
#           packages, as root or through sudo. The services that come with them are neither
#           started nor enabled: the tests start servers of their own.
# Exit:     0 when all are there; 1, with a message, when one cannot be installed. A user
#           without sudo is told the one line that root has to run.
set -eu

has() { command -v "$1" >/dev/null 2>&1; }

missing=$*
[ -n "$missing" ] || exit 0

fail() {
	echo "install-deps: $*" >&2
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
for service in redis-server postgresql pgbouncer etcd-server prometheus galera haproxy nutcracker nginx; do
	case $missing in
	*"$service"*)
		[ "$service" != etcd-server ] || service=etcd
		[ "$service" != galera ] || service=mariadb # without Galera we install only its core, which has no service
		$sudo update-rc.d "$service" disable >/dev/null ||
			fail "the service $service could not be disabled"
		;;
	esac
done
