package main

import (
	"os"

	"example.com/redlock/cmd/redlock/internal/supervise"
)

// systemConfig is a variable so that the tests can link a command that does not read it.
var systemConfig = "/etc/redlock.yaml"

func main() {
	supervise.RunGuardian(os.Args)
	supervise.RunWitness(os.Args)
	a := &app{
		out:         os.Stdout,
		err:         os.Stderr,
		in:          os.Stdin,
		env:         os.Environ(),
		configPaths: []string{"redlock.yaml", systemConfig},
		ownsProcess: true,
	}
	code := a.main(os.Args[1:])
	a.keyboard.Finish()
	os.Exit(code)
}
