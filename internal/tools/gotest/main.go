// Command gotest runs go test, and ends a failed run with the cause of each failure and the command that repeats it.
// Otherwise the output of other tests and packages would push that cause out of sight.
//
//	gotest [-FLAG[=VALUE]]... PACKAGE...
//
// It takes the flags of go test, but each must be a single argument. The exit code is that of go test.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
)

func main() {
	err := run(os.Stdout, os.Args[1:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, args []string) error {
	var flags, packages []string
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			flags = append(flags, arg)
		} else {
			packages = append(packages, arg)
		}
	}
	// The packages come first, because go test passes everything after a test's own flag to that test.
	cmd := exec.Command(cmp.Or(os.Getenv("GO"), "go"), append(append([]string{"test", "-json"}, packages...), flags...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	failures, readErr := follow(out, events)
	err = cmp.Or(cmd.Wait(), readErr)
	summarise(out, failures, flags)
	return err
}
