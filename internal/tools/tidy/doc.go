// Package tidy has tests that find defects in the repository as a whole, which no compiler or linter
// reports. Most rules have a second test, in which they must find a planted violation.
//
//	imports_test.go        which package may import which, and which packages must be pure
//	modules_test.go        what the root module may require
//	code_test.go           clocks in pure code, multi-line errors, sleeps and unprotected bubbles in tests
//	faults_test.go         test/faults.md matches the tests, and a soak run selects every long test
//	docs_test.go           examples compile, also elsewhere, errors are documented, and cited files exist
//	reference_test.go      public comments introduce each package, mention nothing private, and mark plumbing
//	aliases_test.go        the comments of aliases match the types in package backend
//	links_test.go          links and cited pages exist
//	scripts_test.go        shell scripts stop on errors, and Lua scripts avoid INFO and ACL
//	scripts_linux_test.go  the behaviour of the build and test scripts
//	ci_linux_test.go       the steps of CI select the tests that a plain run skips
//	repo_test.go           reads and parses the repository for the other files
package tidy
