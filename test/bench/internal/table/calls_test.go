package table

import (
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

func TestCallsCanBeRunInTheirTime(t *testing.T) {
	wantFiveRoundsWithin(t, 3*time.Minute, []section{callSection(Run, "")})
}

func TestCallsAreShownBesideAPlainLock(t *testing.T) {
	s := callSection(Run, "")
	fill([]section{s}, func(c load.Config, r *load.Result) {
		r.LockP50Us, r.Server.RepliesPerCycle, r.Server.CommandsPerCycle = 50, 2, 12
		if c.Call != peers.CallAcquire {
			r.CyclesPerS = 25
		}
	})
	page := joinParts(callParts(machine{}, Config{}, s))
	const slower = " | 25.0 | 50 µs | 100 µs | **4.00** (4.00–4.00) | 2.00 | 12.0 | 0 |\n"
	wantAll(t, page,
		"| 1 caller | `Acquire` and `Release` | 100 | 50 µs | 100 µs |  | 2.00 | 12.0 | 0 |\n",
		"| 1 caller | `redlock run x -- true`"+slower,
		"| 128 callers | `every.DoSchedule`"+slower,
	)
	wantEvenTables(t, page)
}
