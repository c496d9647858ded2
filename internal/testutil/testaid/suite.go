package testaid

import (
	"fmt"
	"os"
	"testing"
)

// Suite is the tests of a package with something that they share, such as a server.
// Given to goleak.VerifyTestMain, it ends that before leaks are looked for.
type Suite struct {
	M        *testing.M
	TearDown func() error
}

// Run runs the tests and then TearDown. It returns the exit code.
func (s Suite) Run() int {
	code := s.M.Run()
	if err := s.TearDown(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}
