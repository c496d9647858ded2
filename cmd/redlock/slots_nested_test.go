//go:build linux

package main

import (
	"syscall"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

func TestARunWithinASlotWaitsForAnother(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	other := startHolder(t, name+"#1")
	nested := start(t, "run", "--slots", "2", name, binary, "run", "--slots", "2", name, "true")
	awaitByCommand(t, "the outer slot is marked", func() bool { return run(t, "list", name+"#0#waiting", "--json").stdout != "" })
	other.Signal(syscall.SIGTERM)
	nested.WantExit(0)
}

func TestRunsWithinSlotsDoNotDeadlock(t *testing.T) {
	testaid.Nightly(t, "it takes ten seconds to detect a deadlock")
	t.Parallel()
	name := lockName(t)
	input, proceed := newBarrier(t)
	cmd := command(t, nil, "run", "--json", name+"#1", "sh", "-c", `cat; exec "$@"`, "sh", binary, "run", "--slots", "2", name, "true")
	cmd.Stdin = input
	second := startCommand(t, cmd)
	second.AwaitStderr(`"event"`)
	first := start(t, "run", name+"#0", binary, "run", "--json", "--slots", "2", name, "true")
	first.AwaitStderr(`"event"`)
	proceed()
	first.WantExit(64)
	second.WantExit(0)
}
