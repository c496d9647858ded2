package pool

import "time"

const (
	// A backlog is growing if it has gained minGrowth waiters, although it has been served for growthTime.
	// Both are large enough that a burst of jobs, which drains by itself, keeps its order.
	minGrowth  = 32
	growthTime = 3 * time.Second
	// A hold is brief if it lasts less than briefTrips round trips, and less than longestBrief.
	// Strict order costs a few round trips per call, which is less than a tenth of any longer hold.
	briefTrips   = 50
	longestBrief = time.Second
)

// backlog notices that the store's queue cannot keep up. Strict order leaves a slot idle for
// several round trips whenever it passes to another Locker. With brief work, a load that the slots
// could handle before a spike could therefore keep the queue growing for ever. Pool.mu guards it.
type backlog struct {
	// least is the smallest size since servedSince.
	least       int
	servedSince time.Time
	// growing stays set until the queue is empty.
	growing bool
}

// observe records how many callers wait, and whether they are being served.
func (b *backlog) observe(size int, served bool) {
	if !served || b.servedSince.IsZero() {
		b.least, b.servedSince = size, time.Now()
	}
	b.least = min(b.least, size)
	b.growing = b.growing || size >= b.least+minGrowth && time.Since(b.servedSince) >= growthTime
}

// passOn offers a slot that the Locker has just released to its next waiter out of turn, if strict
// order costs too much. p.mu is held.
func (p *Pool) passOn(slot int, held time.Duration) {
	brief := held < min(briefTrips*max(p.pace.fastest, shortestInterval), longestBrief)
	if !p.backlog.growing || !brief || !p.slots.all[slot].available() {
		return
	}
	if w := p.firstIdle(); w != nil {
		p.slots.all[slot].inTry = true
		w.offer(Offer{Slot: slot})
	}
}
