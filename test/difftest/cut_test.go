package difftest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// A lease of an hour is above MaxTTL. A rival may shorten it only if the clock must have gone back.
func TestWhichLongLeasesARivalShortens(t *testing.T) {
	f := setUp(t)
	configured := f.guard
	blank := protocol.Guard{Incarnation: "a", Nonce: "5f", Conf: protocol.NoConf}.String()
	now := time.Now()
	for _, c := range []struct {
		name, guard, lease string
		plain              bool
		adopted            time.Time
		cut                bool
	}{
		{name: "configured from the start", guard: configured, lease: idA + ":5", cut: true},
		{name: "no configuration yet", guard: blank, lease: idA + ":5"},
		{name: "self-stored", guard: strings.Replace(configured, "|", "|"+protocol.SelfStoredPrefix, 1), lease: idA + ":5"},
		{name: "a plain key", guard: configured, lease: idA + ":5", plain: true},
		{name: "granted before", guard: configured, lease: fmt.Sprint(idA, ":", now.UnixMicro()), adopted: now},
		{name: "granted after", guard: configured, lease: fmt.Sprint(idA, ":", now.UnixMicro()+1), adopted: now, cut: true},
		{name: "readers that may be from before", guard: configured, lease: protocol.SharedHolder, adopted: now.Add(-22 * time.Hour)},
		{name: "readers that cannot", guard: configured, lease: protocol.SharedHolder, adopted: now.Add(-24 * time.Hour), cut: true},
	} {
		f.keys.Plain = c.plain
		f.guard = c.guard
		f.do("FLUSHALL")
		f.do("SET", f.keys.Guard(), c.guard)
		f.do("SET", f.keys.Lease("x"), c.lease, "EX", "3600")
		if !c.adopted.IsZero() {
			f.do("SET", f.keys.Adopted(), fmt.Sprint(c.adopted.UnixMicro()))
		}
		if a := f.want(protocol.Held, op(protocol.Probe, idB)); (a.Remaining <= 2*longTTL) != c.cut {
			t.Errorf("%s: %d ms are left", c.name, a.Remaining)
		}
	}
}
