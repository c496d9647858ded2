package wait

import "time"

const (
	// freeRedials is how many connections may follow each other without a delay, as they do in a failover.
	freeRedials = 5
	// redialMemory is the time without a try after which the earlier connections no longer count.
	redialMemory = 10 * time.Second
)

// Redials spaces out the connections to a server that keeps dropping them. An ordinary back-off cannot do that, because
// each connection begins with a success. The zero value is ready for use. It is not safe for concurrent use.
type Redials struct {
	// count is the number of connections that were made from first to last.
	count       int
	first, last time.Time
	// lastTry is last, or the time of a later failure.
	lastTry time.Time
}

// Record notes that a connection has just been made.
func (r *Redials) Record() {
	now := time.Now()
	if r.isOver() {
		*r = Redials{first: now}
	}
	r.count++
	r.last, r.lastTry = now, now
}

// RecordFailure notes a try that has made no working connection. It keeps the earlier ones from being forgotten, because
// a connection that is dropped very soon works only now and then.
func (r *Redials) RecordFailure() {
	if !r.isOver() {
		r.lastTry = time.Now()
	}
}

func (r *Redials) isOver() bool { return time.Since(r.lastTry) > redialMemory }

// Age returns how long ago the last connection was made.
func (r *Redials) Age() time.Duration { return time.Since(r.last) }

// Duration returns for how long connections have kept ending. It is 0 if only a few have, or if that has stopped.
func (r *Redials) Duration() time.Duration {
	if r.count <= freeRedials || r.isOver() {
		return 0
	}
	return r.last.Sub(r.first)
}

// Next returns the earliest time for another connection. It counts from the start of the last one.
func (r *Redials) Next() time.Time { return r.last.Add(LastingBackoff(r.Duration())) }
