package nodetext

import (
	"testing"
	"time"
)

func TestPauseIsReadableAtEveryLength(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                        "1 s",
		45300 * time.Millisecond: "45 s",
		90 * time.Second:         "90 s",
		906 * time.Second:        "15m6s",
		time.Hour:                "1h0m",
		5428 * time.Second:       "1h30m",
	} {
		if got := Pause(d); got != want {
			t.Errorf("Pause(%v) = %q, want %q", d, got, want)
		}
	}
}
