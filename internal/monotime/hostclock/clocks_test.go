package hostclock

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestUptimeIgnoresTheWallClock(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux names each run of the machine")
	}
	began := time.Now()
	first, second := Read(began), Read(began.Add(time.Hour))
	if passed := second.Since(first); !second.SharesUptime(first) || passed < 0 || passed > time.Since(began).Milliseconds()+1 {
		t.Errorf("%d ms have passed from %+v to %+v, want hardly any", passed, first, second)
	}
}

func TestAFakeClockHasNoUptime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := Read(time.Now())
		time.Sleep(time.Hour)
		if passed := Read(time.Now()).Since(first); passed != time.Hour.Milliseconds() {
			t.Errorf("%d ms have passed, want an hour", passed)
		}
	})
}
