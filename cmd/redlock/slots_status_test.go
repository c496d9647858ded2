//go:build linux

package main

import (
	"strings"
	"testing"
)

func TestStatusAndBreakFindAnySlot(t *testing.T) {
	t.Parallel()
	for _, kind := range allStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, kind)
			s.hold(t, "import#201")
			if out := s.want(t, 0, "import: 1 lock is named like a slot; nothing was broken", "break", "--now", "import"); strings.Contains(out, "free") {
				t.Errorf("break printed %q, want it not to call the lock free", out)
			}
			s.want(t, 0, "import: 1 lock is named like a slot\n  import#201: held by \"ann\"", "status", "import")
		})
	}
}

func TestStatusClaimsNoSemaphoreForLocksWithTheirOwnWaiters(t *testing.T) {
	t.Parallel()
	s := newStore(t, "redis")
	s.hold(t, "shard#0")
	s.hold(t, "shard#1")
	s.want(t, 0, "shard: 2 slots taken\n  slot 0: held", "status", "shard")
	s.start(t, "run", "shard#1", "true").AwaitStderr("waiting")
	awaitByCommand(t, "status names the locks", func() bool {
		return strings.HasPrefix(s.want(t, 0, "", "status", "shard"), "shard: 2 locks are named like slots\n  shard#0: held")
	})
}

func TestBreakLeavesTheSlotsOfItsNameAlone(t *testing.T) {
	t.Parallel()
	s := newStore(t, "redis")
	s.hold(t, "import#9")
	s.hold(t, "import")
	s.want(t, 0, "import: broken, was held by \"ann\"\nimport: 1 lock is named like a slot; no slot was broken", "break", "--now", "import")
	line := decode[breakLine](t, s.want(t, 0, "", "break", "--json", "import"))
	if line.Held || len(line.Slots) != 1 || line.Slots[0].Slot != 9 || line.Slots[0].Broken {
		t.Errorf("break printed %+v, want a lock that is not held, and only slot 9, not broken", line)
	}
}
