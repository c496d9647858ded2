package cliproc

import (
	"fmt"
	"os/exec"
	"slices"
)

// Build compiles the command whose source is in dir to path. flags are for go build.
func Build(dir, path string, flags ...string) error {
	cmd := exec.Command("go", slices.Concat([]string{"build", "-ldflags=-w", "-buildvcs=false", "-o", path}, flags)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", dir, err, out)
	}
	return nil
}
