package every

import (
	"runtime"
	"strconv"
	"testing"
	"time"
	"weak"

	"example.com/redlock"
)

func TestAHistoryIsBoundedAndEndsWithItsLocker(t *testing.T) {
	lk := new(redlock.Locker)
	h, key := historyOf(lk), weak.Make(lk)
	for i := range maxJobs + 10 {
		h.record(strconv.Itoa(i), fixed{period: time.Hour, began: time.Now(), maxKeep: time.Hour}, false, nil)
	}
	if len(h.jobs) != maxJobs {
		t.Errorf("the history has %d jobs, want %d", len(h.jobs), maxJobs)
	}
	for began := time.Now(); time.Since(began) < time.Minute; runtime.GC() {
		if _, known := histories.Load(key); !known {
			return
		}
	}
	t.Error("the history has outlived its Locker")
}
