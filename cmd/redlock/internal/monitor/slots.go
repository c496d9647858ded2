package monitor

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

// The store does not mark slots, so "pr#12" may be a slot or an ordinary lock. Only the callers' behaviour differs: a
// semaphore's sole caller gets slot 0, and its waiters hold or queue for the entrance. Without such a sign we show locks
// under their own names, which is never wrong, because every slot is a lock.

// subject is what callers wait for: a lock, or a semaphore, which may have the same name.
type subject struct {
	name        string
	isSemaphore bool
}

// entry is a row of the page: one lock, or the taken slots of one semaphore.
type entry struct {
	subject
	locks []*lock
}

const (
	// firstSlotSuffix ends the name of the slot that a sole caller gets.
	firstSlotSuffix = "#0"
	// entranceSuffix ends the name of the lock that the first waiter of a semaphore holds.
	entranceSuffix = "#entrance"
	// markerSuffix is added to a slot's name for the lock that its holder takes while waiting for another slot.
	markerSuffix = "#waiting"
)

// subjectOf returns the semaphore that st may belong to by its name, or else st itself.
func subjectOf(st redlock.Status) subject {
	part := strings.TrimSuffix(st.Name, markerSuffix)
	i := strings.LastIndexByte(part, '#')
	if i <= 0 || st.Foreign || st.Kept || st.Readers > 0 {
		return subject{name: st.Name}
	}
	name, suffix := part[:i], part[i:]
	index, _ := strconv.ParseUint(suffix[1:], 10, 64)
	isSlot := index < semaphore.MaxSlots && suffix == "#"+strconv.FormatUint(index, 10)
	_, badName := semaphore.New(nil, name, 1)
	if badName != nil || !isSlot && suffix != entranceSuffix {
		return subject{name: st.Name}
	}
	return subject{name, true}
}

// isWaiter reports whether l only stands for a waiter of a semaphore. Without a TTL it needs attention.
func (l *lock) isWaiter() bool {
	hasSuffix := strings.HasSuffix(l.name, entranceSuffix) || strings.HasSuffix(l.name, markerSuffix)
	return l.subject.isSemaphore && hasSuffix && l.kind != kindNoTTL
}

// group returns the listed locks without those that stand for waiters, and their entries. A semaphore of the earlier
// entries remains one while any of its slots is taken.
func group(listed []*lock, earlier []entry) (locks []*lock, entries []entry) {
	isSemaphore := make(map[subject]bool)
	for _, e := range earlier {
		if e.isSemaphore {
			isSemaphore[e.subject] = true
		}
	}
	for _, l := range listed {
		if l.isWaiter() || l.subject.isSemaphore && l.name == l.subject.name+firstSlotSuffix {
			isSemaphore[l.subject] = true
		}
	}
	index := make(map[subject]int, len(listed))
	for _, l := range listed {
		of := l.subject
		if !isSemaphore[of] {
			of = subject{name: l.name}
		}
		at, found := index[of]
		if !found {
			at = len(entries)
			index[of] = at
			entries = append(entries, entry{subject: of})
		}
		if !l.isWaiter() {
			locks = append(locks, l)
			entries[at].locks = append(entries[at].locks, l)
		}
	}
	return locks, entries
}

// longWait is longer than a semaphore's caller waits for a slot without holding the entrance.
const longWait = time.Second

// noteBypasses looks for callers that still wait for a slot, and had already done so for longWait when the semaphore's
// queue was found empty. The order of those reads matters, because callers come and go between them.
func (qs queues) noteBypasses(before state) {
	for _, e := range before.listing.entries {
		foundEmpty := before.queues.bySubject[e.subject].read
		waitedThen := func(w redlock.Waiter) bool { return !w.Since.IsZero() && foundEmpty.Sub(w.Since) > longWait }
		bypasses := func(slot subject) bool {
			q := qs.bySubject[slot]
			return q.read.After(foundEmpty) && slices.ContainsFunc(q.first, waitedThen)
		}
		if slices.ContainsFunc(qs.sources(e)[1:], bypasses) {
			q := qs.bySubject[e.subject]
			q.bypassed = true
			qs.bySubject[e.subject] = q
		}
	}
}

// entries returns the entries of the list. It splits a supposed semaphore into ordinary locks if callers have waited for
// those locks, and none has used the entrance.
func (s state) entries() []entry {
	entries := make([]entry, 0, len(s.listing.entries))
	for _, e := range s.listing.entries {
		if q := s.queues.bySubject[e.subject]; q.used || !q.bypassed {
			entries = append(entries, e)
			continue
		}
		for _, l := range e.locks {
			entries = append(entries, entry{subject{name: l.name}, []*lock{l}})
		}
	}
	return entries
}

// sources returns the subjects whose queues have the waiters of e. Until a caller has waited for the
// semaphore as such, its slots may be plain locks with names like "shard#0", and with waiters of their own.
func (qs queues) sources(e entry) []subject {
	sources := []subject{e.subject}
	if e.isSemaphore && !qs.bySubject[e.subject].used {
		for _, l := range e.locks {
			sources = append(sources, subject{name: l.name})
		}
	}
	return sources
}

// of returns who waits for e. The first waiter of a semaphore is in the queue of every slot, so an
// owner counts only in the first queue that has it.
func (qs queues) of(e entry) queue {
	merged := qs.bySubject[e.subject]
	for _, slot := range qs.sources(e)[1:] {
		q := qs.bySubject[slot]
		others := slices.DeleteFunc(slices.Clone(q.first), func(w redlock.Waiter) bool {
			return slices.ContainsFunc(merged.first, func(counted redlock.Waiter) bool { return counted.Owner == w.Owner })
		})
		merged.waiting += q.waiting - len(q.first) + len(others)
		merged.first = slices.Concat(merged.first, others)
	}
	return merged
}
