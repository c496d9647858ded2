package overload

// These figures are in successes. Like those of limit.go, they come from test/recovery.
const (
	// maxCredit bounds how many misses a lock with a good record may have before the rule acts, and maxDebt how long
	// a bad record is remembered.
	maxCredit = 100
	maxDebt   = 48
	// modestCredit shows that several callers in a row were served, ampleCredit that misses have become rare, and
	// heavyDebt that several holders were cut short.
	modestCredit = 3
	ampleCredit  = 32
	heavyDebt    = 2 * holderCost

	// A holder that is cut short has wasted the lock's time, so it costs more than a waiter, which costs one.
	holderCost = 3
	// settledHolderCost applies once such holders have shown that the overload is real.
	settledHolderCost = 12
)

// credit is what successes have earned and misses have not used up. It tells a lock on which a few callers are late, as
// some are in any busy queue, from one that is overloaded. A negative credit is a debt.
type credit int

func (c *credit) earn() { *c = min(*c+1, maxCredit) }

// chargeWaiter leaves no debt, because any number of callers may give up behind one slow holder, and they must not
// slow down the recovery.
func (c *credit) chargeWaiter() {
	if c.coversMiss() {
		*c--
	}
}

func (c *credit) chargeHolder(cost credit) { *c = max(*c-cost, -maxDebt) }

func (c credit) coversMiss() bool  { return c > 0 }
func (c credit) isModest() bool    { return c >= modestCredit }
func (c credit) isAmple() bool     { return c >= ampleCredit }
func (c credit) isHeavyDebt() bool { return c < -heavyDebt }
