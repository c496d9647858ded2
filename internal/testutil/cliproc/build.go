package cliproc

import (
	"fmt"
	"os/exec"
	"slices"
)

// linkFlags hide /etc/redlock.yaml from today's command, because it could lead a test to servers that are in use.
const linkFlags = "-ldflags=-X main.systemConfig=/nonexistent/redlock.yaml"

// Build compiles the command whose source is in dir to path. flags are for go build.
//
// It has go run copy the executable instead of running it. Unlike go build, go run keeps executables in the build
// cache, so unchanged source is not linked again.
func Build(dir, path string, flags ...string) error {
	cmd := exec.Command("go", slices.Concat([]string{"run", "-exec=cp", linkFlags, "-buildvcs=false"}, flags, []string{".", path})...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", dir, err, out)
	}
	return nil
}
