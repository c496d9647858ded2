package main

import (
	"os"
	"runtime"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/supervise"
)

// systemConfig is a variable so that the tests can link a command that does not read it.
var systemConfig = "/etc/redlock.yaml"

func main() {
	supervise.RunGuardian(os.Args)
	supervise.RunWitness(os.Args)
	a := newApp(runtime.GOOS, os.Environ(), systemConfig)
	code := a.main(os.Args[1:])
	a.keyboard.Finish()
	os.Exit(code)
}

// newApp returns the app of this process, which runs on the system goos.
func newApp(goos string, env []string, systemConfig string) *app {
	a := &app{
		out:             os.Stdout,
		err:             os.Stderr,
		in:              os.Stdin,
		env:             env,
		configPaths:     []string{"redlock.yaml"},
		ownsProcess:     true,
		cannotSupervise: !supervise.Available,
	}
	if goos == "windows" {
		a.env = environ.IgnoringCase(env)
		a.untrustedPaths = []string{systemConfig} // it lies on the current drive, where any user may create \etc
	} else {
		a.configPaths = append(a.configPaths, systemConfig)
	}
	return a
}
