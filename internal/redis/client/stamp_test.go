package client

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"example.com/redlock/internal/monotime"
)

func TestStampUsesTheSlowestClock(t *testing.T) {
	const second = 1_000_000
	then := Stamp{Credit: 3 * time.Second, Client: monotime.Clocks{Wall: 100_000, Boot: "m", Uptime: 5_000}, Clocks: map[string]int64{"a": 10 * second, "b": 500 * second, "c": 0}}
	for name, tt := range map[string]struct {
		now    Stamp
		lasted time.Duration // zero: the stamp is of no use
	}{
		"a node":           {Stamp{Client: monotime.Clocks{Wall: 200_000}, Clocks: map[string]int64{"a": 20 * second, "b": 900 * second}}, 12650 * time.Millisecond},
		"the client":       {Stamp{Client: monotime.Clocks{Wall: 110_000}, Clocks: map[string]int64{"a": 90 * second, "b": 900 * second}}, 12650 * time.Millisecond},
		"its uptime":       {Stamp{Client: monotime.Clocks{Wall: 200_000, Boot: "m", Uptime: 15_000}, Clocks: map[string]int64{"a": 90 * second, "b": 900 * second}}, 12650 * time.Millisecond},
		"another uptime":   {Stamp{Client: monotime.Clocks{Wall: 110_000, Boot: "n", Uptime: 6_000}, Clocks: map[string]int64{"a": 90 * second, "b": 900 * second}}, 12650 * time.Millisecond},
		"within the slack": {Stamp{Client: monotime.Clocks{Wall: 100_001}, Clocks: then.Clocks}, 3 * time.Second},
		"too few":          {Stamp{Client: monotime.Clocks{Wall: 200_000}, Clocks: map[string]int64{"a": 20 * second, "d": 900 * second}}, 0},
		"one went back":    {Stamp{Client: monotime.Clocks{Wall: 200_000}, Clocks: map[string]int64{"a": 20 * second, "b": 499 * second}}, 0},
	} {
		if lasted, usable := then.Lasted(tt.now, 2, 0.01); lasted != tt.lasted || usable != (tt.lasted != 0) {
			t.Errorf("%s: %v, %v; want %v", name, lasted, usable, tt.lasted)
		}
	}
}

// Any stored text parses to a stamp that survives formatting and parsing again, and never yields a negative time.
func TestDamagedStamps(t *testing.T) {
	now := Stamp{Credit: time.Second, Client: monotime.Clocks{Wall: 1_800_000_000_000, Boot: "0a1b2c3d", Uptime: 86_400_000}, Clocks: map[string]int64{"a{7}": 1_800_000_000_000_000}}
	if got := ParseStamp(now.String()); !reflect.DeepEqual(got, now) {
		t.Fatalf("%q reads as %+v", now, got)
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text := []byte(now.String())
		for range 1 + rnd.IntN(3) {
			text[rnd.IntN(len(text))] = " =-09x"[rnd.IntN(6)]
		}
		s := ParseStamp(string(text))
		if lasted, _ := s.Lasted(now, 1, 0.01); lasted < 0 || !reflect.DeepEqual(ParseStamp(s.String()), s) {
			t.Fatalf("%q reads as %+v, and has lasted %v", text, s, lasted)
		}
	}
}
