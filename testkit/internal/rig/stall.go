package rig

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// A virtual machine sometimes stands still for seconds. That time says nothing of the code, so
// upper bounds leave it out.
const (
	// lookEvery is how often the process notes that it runs.
	lookEvery = 50 * time.Millisecond
	// minStall is the shortest gap between two looks that counts as a stall.
	minStall = 500 * time.Millisecond
)

// stalls are those of this process. Main watches for them.
var stalls stallLog

// Since is time.Since without the time for which the process stood still.
func Since(t time.Time) time.Duration { return Between(t, time.Now()) }

// Between is to.Sub(from) without the time for which the process stood still.
func Between(from, to time.Time) time.Duration { return to.Sub(from) - stalls.between(from, to) }

// Stalls returns how often the process stood still in a period. A stall can cost more than its own
// time, because requests time out in it and are repeated later.
func Stalls(from, to time.Time) int { return stalls.count(from, to) }

// Undisturbed calls f until the process has not stood still during a call. It is for set-ups
// that have time limits of their own.
func Undisturbed(f func()) {
	const tries = 5
	for range tries {
		began := time.Now()
		f()
		if stalls.between(began, time.Now()) == 0 {
			return
		}
	}
}

type stall struct{ from, to time.Time }

// stallLog is when a process stood still.
type stallLog struct {
	mu       sync.Mutex // guards what follows
	lastLook time.Time  // zero until watch begins
	all      []stall
}

// watch looks for stalls until done is closed.
func (l *stallLog) watch(done <-chan struct{}) {
	l.mu.Lock()
	l.lastLook = time.Now()
	l.mu.Unlock()
	for {
		select {
		case <-time.After(lookEvery):
			l.look(time.Now())
		case <-done:
			return
		}
	}
}

// look notes that the process runs at now, and returns its stalls so far.
func (l *stallLog) look(now time.Time) []stall {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lastLook.IsZero() || now.Before(l.lastLook) {
		return l.all
	}
	if now.Sub(l.lastLook) >= minStall {
		l.all = append(l.all, stall{l.lastLook, now})
	}
	l.lastLook = now
	return l.all
}

// between returns for how long the process stood still in a period. It takes a look of its own,
// because after a stall the caller may run before the watcher does.
func (l *stallLog) between(from, to time.Time) (total time.Duration) {
	for _, s := range l.look(to) {
		begin := max(s.from.Sub(from), 0)
		end := min(s.to.Sub(from), to.Sub(from))
		total += max(end-begin, 0)
	}
	return total
}

// count returns how many stalls reach into a period.
func (l *stallLog) count(from, to time.Time) (n int) {
	for _, s := range l.look(to) {
		if s.to.After(from) && s.from.Before(to) {
			n++
		}
	}
	return n
}

// report lists the stalls. A short lease is rightly lost in one, and its test then fails.
func (l *stallLog) report(w io.Writer) {
	for _, s := range l.look(time.Now()) {
		fmt.Fprintf(w, "the tests stood still for %v at %s\n", s.to.Sub(s.from).Round(time.Millisecond), s.from.Format(time.TimeOnly))
	}
}
