#!/bin/sh
# Does the work of make test. It installs the servers that are missing, runs the tests that can
# run, and ends with a list of those that could not.
#
# Usage:    scripts/test.sh HEAVY LIGHT [flags of go test]
#           HEAVY lists the packages that run one at a time, and LIGHT those that run side by side.
#           With STRICT=1 a missing server or tool is a failure.
# Changes:  installs packages, if it can: see install-deps.sh.
# Exit:     that of go test. With STRICT=1 it is 1 if a package is missing, and no test is run.
set -eu

heavy=${1:?the heavy packages} light=${2:?the light packages}
shift 2
scripts=$(cd "$(dirname "$0")" && pwd)

# tests_of says which tests need a package.
tests_of() {
	case $1 in
	redis-server) echo "Redis, and most of those of the command (Redis 7.0 or later)" ;;
	postgresql) echo "PostgreSQL (15 or later)" ;;
	pgbouncer) echo "PostgreSQL behind PgBouncer" ;;
	etcd-server) echo "etcd" ;;
	etcd-client) echo "locks shared with etcdctl" ;;
	zookeeper) echo "ZooKeeper" ;;
	python3-kazoo) echo "locks shared with kazoo" ;;
	libcurator-recipes-java) echo "locks shared with Curator" ;;
	python3) echo "the recipes" ;;
	gcc) echo "servers whose clocks jump" ;;
	esac
}

report_missing() {
	[ -n "$missing" ] || return 0
	echo
	echo "LEFT OUT, because these packages are not installed:"
	for package in $missing; do
		tests=$(tests_of "$package")
		[ -z "$tests" ] || echo "  $package: the tests of $tests"
	done
	if command -v apt-get >/dev/null 2>&1; then
		echo "To get them, have root run this line:"
		echo "  sh '$(echo "$scripts" | sed "s/'/'\\\\''/g")/install-deps.sh' $missing"
	else
		echo "To get them, install the programs of these Debian packages on PATH. ZooKeeper and Curator"
		echo "belong in /usr/share/java, and kazoo belongs to /usr/bin/python3."
	fi
}

report_privileges() {
	if [ "$(id -u)" != 0 ]; then
		echo "LEFT OUT: the tests with processes and files of several users. To get them, run make test as root."
	elif grep -qs '^NoNewPrivs:.1' /proc/self/status; then
		echo "LEFT OUT: the tests with a setuid program. To get them, run make test without no_new_privs."
	fi
	if ! unshare --pid --mount-proc --kill-child true 2>/dev/null; then
		echo "LEFT OUT: the tests of redlock as process 1. To get them, run make test on Linux with the right to create PID namespaces."
	fi
}

# compile_in_background fills Go's cache while the machine waits for something else. It has the
# lowest priority, so that it holds up no server. An error is left for go test to report.
compile_in_background() {
	GOTMPDIR=$work GOGC=400 nice -n 19 "${GO:-go}" list -export -test "$@" >/dev/null 2>&1 &
	compiler=$!
}

await_compiler() {
	wait "$compiler" || true
	compiler=
}

compiler=
work=$(mktemp -d) # a go command that is killed does not remove its files
trap '[ -z "$compiler" ] || kill "$compiler" 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

# heavy and light are unquoted from here on: they are lists of words.
echo "test: compiling; the first results take about two minutes"
compile_in_background $heavy
sh "$scripts/install-deps.sh" || true # what is still missing is reported below
missing=$(sh "$scripts/missing-deps.sh")
if [ -n "$missing" ] && [ "${STRICT:-0}" != 0 ]; then
	report_missing
	exit 1
fi
[ -z "$missing" ] || echo "test: continuing without $missing"

# Go would try to use a C compiler that lacks its headers.
case " $missing " in *" gcc "*) export CGO_ENABLED=0 ;; esac

export REDLOCK_TEST_WITHOUT="$missing"
status=0
await_compiler
compile_in_background $light
"${GO:-go}" test "$@" -p 1 $heavy || status=$?
await_compiler
"${GO:-go}" test "$@" $light || status=$?
report_missing
report_privileges
[ "$status" = 0 ] || echo "test: FAILED: see the lines with FAIL above" >&2
exit $status
