#!/bin/sh
# Does the work of make test. It installs the servers that are missing, runs the tests that can
# run, and ends with a list of those that could not.
#
# Usage:    scripts/test.sh UNITS STORES MAIN_PATHS [flags of go test]
#           UNITS lists the packages whose tests run without servers, STORES those whose
#           TestConformance runs, and MAIN_PATHS the tests of the command.
#           With STRICT=1 a missing server or tool is a failure.
# Changes:  installs packages, if it can: see install-deps.sh.
# Exit:     that of go test. With STRICT=1 it is 1 if a package is missing, and no test is run.
set -eu

units=${1:?the packages with unit tests} stores=${2:?the packages of the stores} main_paths=${3:?the tests of the command}
shift 3
scripts=$(cd "$(dirname "$0")" && pwd)

# tests_of says which tests need a package.
tests_of() {
	case $1 in
	redis-server) echo "Redis, and most of those of the command (Redis 7.0 or later)" ;;
	postgresql) echo "PostgreSQL (15 or later)" ;;
	etcd-server) echo "etcd" ;;
	zookeeper) echo "ZooKeeper" ;;
	gcc) echo "clocks that jump" ;;
	libc6-dev) ;; # it is always missing together with gcc
	*) echo "make test-race" ;;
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

# compile_in_background fills Go's cache while the machine waits for something else. It has the
# lowest priority, so that it holds up no server. An error is left for go test to report.
compile_in_background() {
	GOTMPDIR=$work nice -n 19 "${GO:-go}" list -export -test "$@" >/dev/null 2>&1 &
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

# units, stores and main_paths are unquoted from here on: they are lists of words.
echo "test: compiling, which takes a few minutes the first time"
compile_in_background ./cmd/redlock $stores
sh "$scripts/install-deps.sh" || true # what is still missing is reported below
missing=$(sh "$scripts/missing-deps.sh")
if [ -n "$missing" ] && [ "${STRICT:-0}" != 0 ]; then
	report_missing
	exit 1
fi
[ -z "$missing" ] || echo "test: continuing without $missing"

export REDLOCK_TEST_WITHOUT="$missing"
status=0
await_compiler
compile_in_background $units
echo "test: the conformance suite on each store"
"${GO:-go}" test "$@" -p 1 -run '^TestConformance$' $stores || status=$?
echo "test: the command's main paths"
# Go would not notice a change in the README, which is in another module.
"${GO:-go}" test "$@" -count=1 -run "^($(echo $main_paths | tr ' ' '|'))\$" ./cmd/redlock || status=$?
await_compiler
echo "test: the unit tests"
REDLOCK_TEST_WITHOUT="$missing redis-server postgresql etcd-server zookeeper" "${GO:-go}" test "$@" $units || status=$?
report_missing
if [ "$status" = 0 ]; then
	echo "test: passed${missing:+, except for what was left out}"
else
	echo "test: FAILED: see the lines with FAIL above" >&2
fi
exit $status
