package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// system is the target of a check.
type system struct{ goos, goarch string }

// parseSystem parses a name such as darwin/arm64. The go command rejects unknown systems later,
// but it would take an empty half to mean this machine.
func parseSystem(name string) (system, error) {
	goos, goarch, _ := strings.Cut(name, "/")
	if goos == "" || goarch == "" {
		return system{}, fmt.Errorf("%q is not of the form GOOS/GOARCH", name)
	}
	return system{goos, goarch}, nil
}

// environ returns the environment in which the go command and go/packages work for s.
func (s system) environ() []string {
	return append(os.Environ(), "GOOS="+s.goos, "GOARCH="+s.goarch, "CGO_ENABLED=0", "GOPACKAGESDRIVER=off")
}

// goList runs go list for s, and returns its warnings.
func (s system) goList(args ...string) (warnings string, err error) {
	var stderr strings.Builder
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Env, cmd.Stderr = s.environ(), &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("go list: %w\n%s", err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(stderr.String()), nil
}
