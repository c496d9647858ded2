package config

import (
	"strings"
	"testing"
	"time"
)

func TestDurations(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"30": 30 * time.Second, "0.5": 500 * time.Millisecond, ".5": 500 * time.Millisecond,
		"30s": 30 * time.Second, "1m30s": 90 * time.Second, "250ms": 250 * time.Millisecond, "0": 0, "0s": 0,
	} {
		if got, err := parseSeconds(text); err != nil || got != want {
			t.Errorf("parseSeconds(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", " ", "-1", "-1s", "+", "s", ".", "1.2.3", "1e3", "inf", "NaN", "0x10", "1_0", "30 s", "99999999999999", "9999999h"} {
		if got, err := parseSeconds(text); err == nil {
			t.Errorf("parseSeconds(%q) = %v, want an error", text, got)
		}
	}
}

func TestDaysAreRefusedWithTheirHours(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"1d": "write 24h", "30d": "write 720h", "1w": "write 168h", "d": "such as"} {
		if _, err := parseSeconds(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseSeconds(%q) returned %v, want an error with %q", text, err, want)
		}
	}
}
