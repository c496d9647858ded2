//go:build linux

package supervise

import (
	"os"
	"runtime"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testutil/testaid"
)

// helperEnv makes the test binary a process that a test needs.
const helperEnv = "SUPERVISE_TEST_HELPER"

// exitAtOnce spares each process the second that the race detector waits at its end.
const exitAtOnce = "GORACE=atexit_sleep_ms=0"

// patience is for events that should come at once, on a machine that is busy.
const patience = 20 * time.Second

// /proc shows the state of a process's first thread. Only init is sure to run on that.
func init() {
	if os.Getenv(helperEnv) == "vfork" {
		runtime.LockOSThread()
	}
}

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	RunGuardian(os.Args)
	switch os.Getenv(helperEnv) {
	case "vfork":
		proctest.BlockInKernel()
	case "supervisor":
		os.Exit(superviseScript(os.Args[1]))
	case "series":
		superviseSeries()
	default:
		m.Run()
	}
}
