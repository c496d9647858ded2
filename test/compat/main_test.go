//go:build linux

package compat

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// binary is today's command.
var binary string

const patience = cliproc.Patience

// sessionTTL is for leases whose end a test waits for.
const sessionTTL = "5"

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "redlock-compat-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "redlock")
	if err := errors.Join(flag.Set("test.parallel", "4"), cliproc.Build("../../cmd/redlock", binary)); err != nil {
		panic(err)
	}
	m.Run()
}

var lockNames atomic.Int64

// lockName returns a name that no other test uses.
func lockName(t *testing.T) string { return fmt.Sprintf("%s.%d", t.Name(), lockNames.Add(1)) }
