package redlock

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

const (
	// A batch shrinks to minBatch after a refusal, and grows only while all tries succeed, so that the wasted
	// requests stay in proportion to the locks acquired.
	firstBatch  = 128
	minBatch    = 2
	maxBatch    = 512
	batchGrowth = 4

	// For cautionTime after recordContention, the Locker's sets acquire their first lock before they try the others.
	// On busy locks, callers with equal sets would otherwise each win a part.
	cautionTime = time.Second
	// A batch that was sent with the first lock waits for that lock as long as its own tries took, within these bounds.
	// This limit prevents deadlocks even if the backend does not report that the first lock is busy.
	minSlack = 5 * time.Millisecond
	maxSlack = minPatience
	// A Wait below shortWait may end before another client has given back the locks that it tried with its first.
	shortWait = time.Second
)

// batch is a range of consecutive locks in a set that are tried together. It shares no state with its gathering.
type batch struct {
	// first is the index of the first of them in the set.
	first int
	tries []try
	// began and ended are the times before the first try and after the last.
	began, ended time.Time
	// givenBack is set if its locks were released before it was adopted. Its failures are out of date then.
	givenBack bool
}

// try is a single attempt for a lock. It is hidden from the Observer and the overload rule unless its lease is kept.
// Why it has failed does not matter, because waitForNext asks again, and then reports and retries as usual.
type try struct {
	request contract.Request
	// member is nil if the set holds the lock already.
	member *member
	part   report.Part
	// won is set while member holds the lock.
	won bool
	err error
	// unconfirmed is set if the lock was given back, but may remain in the store.
	unconfirmed error
}

// recordContention records that a set has run into a busy lock or an outage. See cautionTime.
func (lk *Locker) recordContention() { lk.contendedAt.Store(new(time.Now())) }

// expectsFreeLocks reports whether to try the other locks without waiting for the first. A call that may soon give
// up always acquires its first lock alone, so that one of two equal calls succeeds.
func (g *gathering) expectsFreeLocks() bool {
	r := g.requests[0]
	givesUpSoon := r.NoWait || r.MaxAttempts > 0 || 0 < r.Wait && r.Wait < shortWait
	if len(g.requests) == 1 || givesUpSoon {
		return false
	}
	contendedAt := g.set.locker.contendedAt.Load()
	return contendedAt == nil || time.Since(*contendedAt) > cautionTime
}

// waitForFirst is waitForNext for the first lock, and meanwhile sends b, which has the locks that follow. It gives
// the locks of b back if the first lock is busy or takes much longer than they did.
//
// The first lock is not a part of the batch, so that it keeps its place in the queue, and reports an outage as
// soon as a single lock would.
func (g *gathering) waitForFirst(ctx, waitCtx context.Context, b *batch) error {
	tryCtx, cancel := context.WithCancel(waitCtx)
	defer cancel()
	waitEnded := make(chan struct{})
	join := wait.Go(func() {
		b.send(tryCtx)
		select {
		case <-waitEnded:
			return
		case <-g.waited:
		case <-time.After(min(max(b.ended.Sub(b.began), minSlack), maxSlack)):
			g.set.locker.recordContention()
		}
		b.giveBack(ctx)
	}, func() { g.set.ctx.end(nil) })
	defer g.adopt(b) // even after a panic, so that its locks are released
	defer func() {
		if g.held[0] == nil {
			cancel()
		}
		close(waitEnded)
		join()
	}()
	return g.waitForNext(ctx, waitCtx)
}

// tryRest acquires the missing locks up to the first one that is not free, and gives back the locks after it.
// If only the last lock is missing, it leaves that lock to waitForNext, which saves a request if the lock is busy.
func (g *gathering) tryRest(ctx, waitCtx context.Context) {
	for g.next < len(g.requests)-1 {
		b := g.newBatch(g.next)
		func() {
			defer g.adopt(b) // even after a panic, so that its locks are released
			b.send(waitCtx)
		}()
		if !g.keepBatch(ctx, b) {
			return
		}
	}
}

func (g *gathering) newBatch(first int) *batch {
	b := &batch{first: first, tries: make([]try, min(g.batchSize, len(g.requests)-first)), began: time.Now()}
	for k := range b.tries {
		if g.held[first+k] != nil {
			continue
		}
		t := &b.tries[k]
		t.request = g.request(first + k)
		t.request.NoWait, t.request.MaxAttempts, t.request.OnWait = true, 1, nil
		t.member = newMember(g.set, t.request.Name)
		t.part.Of = t.request.Name
	}
	return b
}

// send makes all tries at once, and waits for their results.
func (b *batch) send(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wait.Parallel(len(b.tries), len(b.tries), func(k int) {
		t := &b.tries[k]
		if t.member == nil {
			return
		}
		l := t.member.lease
		t.err = l.locker.waitForLease(t.part.Context(ctx), l, t.request, noMaxHold)
		t.won = t.err == nil
		if errors.Is(t.err, ErrNoQuorum) {
			l.locker.recordContention()
			cancel() // tries that are queued for a silent store would time out one group after another
		}
	})
	b.ended = time.Now()
}

// giveBack releases the locks of a batch that has not been adopted.
func (b *batch) giveBack(ctx context.Context) {
	b.givenBack = true
	wait.Parallel(len(b.tries), len(b.tries), func(k int) {
		if t := &b.tries[k]; t.won {
			t.unconfirmed = t.member.giveBack(ctx)
			t.won = false
		}
	})
}

// adopt records the results of b, and makes g responsible for releasing its locks.
func (g *gathering) adopt(b *batch) {
	refused := false
	for k := range b.tries {
		switch t, i := &b.tries[k], b.first+k; {
		case t.won:
			g.held[i] = t.member
			g.end = max(g.end, i+1)
		case t.unconfirmed != nil:
			g.unconfirmed[i] = t.unconfirmed
		case errors.Is(t.err, ErrHeld): // MayBeHeld is true for most refusals, because other nodes have not answered yet
			refused = true
		case MayBeHeld(t.err):
			g.tryMayRemain = true
		}
	}
	if refused {
		g.wasBlocked(b.began, b.ended)
	}
}

// keepBatch keeps the locks of an adopted batch up to its first failure, and gives back the others. It reports
// whether all tries have succeeded.
func (g *gathering) keepBatch(ctx context.Context, b *batch) bool {
	for k := range b.tries {
		t := &b.tries[k]
		if t.err != nil {
			g.batchSize = minBatch
			g.giveBack(ctx)
			return false
		}
		if !t.won { // held since the last wait
			continue
		}
		l := t.member.lease
		l.call.keepTry(ctx, l.locker.overload, g.request(b.first+k))
		t.part.Reveal(l.held, time.Since(b.began))
		g.keep(b.first + k)
	}
	g.batchSize = min(g.batchSize*batchGrowth, maxBatch)
	return true
}
