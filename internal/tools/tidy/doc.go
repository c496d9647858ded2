// Package tidy holds the rules of this repository as tests: what may import
// what and why not, what is documented, how long a function or the manual may be. The rules
// themselves are in the test files; each has a test of its own in which it
// finds a planted violation.
//
// The rules on length and comments are not left to a linter, because they check more. staticcheck
// accepts a missing comment on a declaration. revive skips package main, methods such as Write and
// Unwrap, and a second package comment, and it takes longer to compile than these tests take to run.
package tidy
