package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/semaphore"
)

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
	// entranceSuffix ends the name of the lock that the first waiter of a semaphore holds.
	entranceSuffix = "#entrance"
	// markerSuffix is added to a slot's name for the lock that its holder takes while waiting for another slot.
	markerSuffix = "#waiting"
)

// subjectOf returns the semaphore that st belongs to, or else st itself. The store does not mark slots,
// so it goes by the name.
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

// group returns the listed locks without those that stand for waiters, and an entry for each subject.
func group(listed []*lock) (locks []*lock, entries []entry) {
	index := make(map[subject]int, len(listed))
	for _, l := range listed {
		at, found := index[l.subject]
		if !found {
			at = len(entries)
			index[l.subject] = at
			entries = append(entries, entry{subject: l.subject})
		}
		if !l.isWaiter() {
			locks = append(locks, l)
			entries[at].locks = append(entries[at].locks, l)
		}
	}
	return locks, entries
}

// sources returns the subjects whose queues have the waiters of e. Until a caller has waited for the
// semaphore as such, its slots may be plain locks with names like "pr#12", and with waiters of their own.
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

// maxSlots is how many slots a row names.
const maxSlots = 5

// semaphoreRow sums up the slots of e. It names those that match filter first, then those that need
// attention, and then the oldest.
func semaphoreRow(e entry, filter string) lockRow {
	row := lockRow{lock: &lock{Name: ui.Printable(e.name)}, IsSemaphore: true}
	taken := 0
	for _, l := range e.locks {
		if l.kind != kindPartial {
			taken++
		}
		if l.olderThan(row.lock) {
			row.since, row.firstSeen = l.since, l.firstSeen
		}
	}
	row.State = ui.SlotsText(taken) + " taken"
	slots := slices.SortedStableFunc(slices.Values(e.locks), func(a, b *lock) int {
		return cmp.Or(
			cmp.Compare(oneIf(b.matches(filter)), oneIf(a.matches(filter))),
			cmp.Compare(oneIf(b.needsAttention()), oneIf(a.needsAttention())),
			a.since.Compare(b.since))
	})
	row.Slots = slots[:min(len(slots), maxSlots)]
	row.MoreSlots = count(len(slots) - len(row.Slots))
	for _, l := range row.Slots {
		if l.kind != kindHeld {
			row.Notes = slices.Concat(row.Notes, []string{l.Name + ": " + l.State}, l.Notes)
		}
	}
	return row
}
