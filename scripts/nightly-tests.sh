#!/bin/sh
# Prints the arguments with which go test selects the nightly tests: a flag -run, and the packages. These are the tests
# that call testaid.Nightly, and those that check more at night: the conformance suite has time limits on real servers,
# and the random tests have fresh seeds. test/budget is left to the suite threads.
#
# Usage:    NIGHTLY=1 go test $(sh scripts/nightly-tests.sh)    in the repository's root
# Changes:  nothing.
# Exit:     0, or 1 if it has found no test.
set -eu

find . \( -path ./bin -o -path ./test/budget -o -name node_modules \) -prune -o -name '*_test.go' -print | sort | xargs awk -F '[ (]' '
	/^func / { test = $2 }
	/\ttestaid\.Nightly\(|fixture\.(Random|Seed)\(|^func Test(.*Conformance|Cluster\(|Differential|TheGaugesReturnToZero)/ {
		folder = FILENAME
		sub("/[^/]*$", "", folder)
		if (!seen[folder]++) packages = packages " " folder
		if (!seen[test]++) tests = tests "|" test
	}
	END {
		if (!tests) exit 1
		print "-run=^(" substr(tests, 2) ")$" packages
	}'
