package monotime

import "testing"

func TestJumpWatch(t *testing.T) {
	const minute, start = 60_000, 1_800_000_000_000
	var w JumpWatch
	for _, step := range []struct {
		what          string
		uptime, ahead int64
		steady        bool
	}{
		{"the first reading", minute, 0, true},
		{"a small gain", 2 * minute, 250, true},
		{"a step back", 3 * minute, -minute, true},
		{"a step ahead", 4 * minute, 0, false},
		{"59 minutes later", 63 * minute, 0, false},
		{"an hour later", 64 * minute, 0, true},
	} {
		if got := w.Steady(Clocks{Wall: start + step.uptime + step.ahead, Boot: "b", Uptime: step.uptime}); got != step.steady {
			t.Errorf("%s: Steady = %v", step.what, got)
		}
	}

	var withoutUptime JumpWatch
	if !withoutUptime.Steady(Clocks{Wall: start}) || !withoutUptime.Steady(Clocks{Wall: start + minute}) {
		t.Error("a machine without an uptime would never tidy")
	}
}
