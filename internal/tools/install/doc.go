// Package install holds the test that others can install what `make release`
// makes of this repository.
package install
