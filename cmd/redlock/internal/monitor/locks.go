package monitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/fence"
)

// listing is the locks of the store.
type listing struct {
	pacedRun
	// err says why the last run has failed. locks are then those of an earlier one.
	err error
	// locks are sorted by name, and entries groups them. read is the run that has found them.
	locks   []*lock
	entries []entry
	read    pacedRun
}

// find returns the lock with the given name.
func (l listing) find(name string) (*lock, bool) {
	i, found := slices.BinarySearchFunc(l.locks, name, func(l *lock, name string) int { return strings.Compare(l.name, name) })
	if !found {
		return nil, false
	}
	return l.locks[i], true
}

// kind is the state of a lock, as the metrics name it.
type kind string

const (
	kindHeld       kind = "held"
	kindShared     kind = "shared"
	kindKept       kind = "kept"
	kindUnfinished kind = "unfinished"
	kindBroken     kind = "broken"
	kindDisputed   kind = "disputed"
	kindPartial    kind = "partial"
	kindNoTTL      kind = "no_ttl"
)

var kinds = []kind{kindHeld, kindShared, kindKept, kindUnfinished, kindBroken, kindDisputed, kindPartial, kindNoTTL}

// text is the kind for people.
func (k kind) text() string {
	if k == kindNoTTL {
		return "no TTL"
	}
	return string(k)
}

// lock is what we keep of a Status. It lacks the votes on purpose: they have the ID of the lease, from
// which a handle can be made. The exported fields are for the page.
type lock struct {
	// subject is what the name suggests. The lock's entry says whether it really counts as a slot.
	subject subject
	name    string
	kind    kind
	// since is when the lock was acquired or, if firstSeen is set, when the monitor first listed it.
	since     time.Time
	firstSeen bool
	longLived bool
	// readers counts the shared holders, and readerNames has the owner labels of the oldest.
	readers     int
	readerNames []string
	token       fence.Token
	notes       []string
	advice      message

	Name   string
	Holder string
}

// needsAttention reports whether the lock needs attention.
func (l *lock) needsAttention() bool {
	return l.kind == kindNoTTL || l.kind == kindBroken || l.kind == kindDisputed || l.kind == kindUnfinished
}

// listingDue reports whether to list the locks again. It normally waits for the cooldown, because a list may cost the
// store seconds. If the last list failed, a change of any node triggers a retry, because the store may be back. The
// same applies once the user is denied, because only a new list can tell read-only access from a refused login.
func (s state) listingDue() bool {
	retry := (s.listing.err != nil || s.readOnly()) && s.health.changed.After(s.listing.began)
	return retry || s.listing.cooledDown()
}

func (m *Monitor) pollLocks(ctx context.Context, before state) {
	began := time.Now()
	found, err := m.inspector.List(ctx, "")
	l := before.listing
	l.err = err
	if err != nil {
		l.pacedRun = m.pacedRunSince(began, l.pacedRun)
	} else {
		nodes := m.snapshot().health.nodes
		l.read = m.pacedRunSince(began, l.read) // one stall can fail a list, and delay the next
		l.pacedRun = l.read
		listed := make([]*lock, len(found))
		for i, st := range found {
			judged := m.inspector.Judge(st.Status, nodes)
			judged.Outcome = st.Outcome
			listed[i] = m.describe(judged)
			listed[i].estimateSince(before.listing)
		}
		l.locks, l.entries = group(listed, before.listing.entries)
	}
	m.update(func(s *state) { s.listing = l })
}

// whyListIncomplete says why a list that has succeeded may lack locks. It is empty if there is no reason.
func (s state) whyListIncomplete() string {
	switch {
	case inspect.CheckMismatch(s.health.nodes) != nil:
		return "A server has a different configuration, so some of its locks may be missing from this list."
	case s.health.err != nil && !s.readOnly():
		return "The store is not granting locks. This list may be stale, or omit locks that are still held."
	}
	return ""
}

// listWarning is whyListIncomplete, or else says why the list is old. It is empty if neither applies.
func (s state) listWarning() string {
	if gap := s.whyListIncomplete(); gap != "" {
		return gap
	}
	if read := s.listing.read; read.done() && read.age() > staleAfter {
		return "This list is " + ageText(read.run) + " old. Reading it took " + durationText(read.took()) +
			", so the monitor polls less often to limit the load on the store."
	}
	return ""
}

// describe converts a lock's status for display.
func (m *Monitor) describe(st inspect.Lock) *lock {
	l := &lock{
		name:        st.Name,
		kind:        kindOf(st),
		since:       st.Since,
		subject:     subjectOf(st.Status),
		readers:     st.Readers,
		readerNames: inspect.ReaderNames(st.Status, ui.Escape)[:len(st.ReaderOwners)], // a row counts the others itself
		token:       st.Token,
		Name:        ui.Printable(st.Name),
		Holder:      cmp.Or(ui.HolderName(ui.Escape(st.Owner), st.Readers), unknownText),
	}
	l.longLived = m.longLived.matches(l.name) || m.longLived.matches(l.subject.name)
	l.notes = m.notes(st, l.kind.text())
	if st.NoTTL {
		l.advice = newMessage(m.advisor.ForKeyWithoutTTL(st.Status))
	}
	return l
}

// kindOf returns the kind that matters most, if several apply.
func kindOf(st inspect.Lock) kind {
	switch {
	case st.NoTTL:
		return kindNoTTL
	case st.Broken:
		return kindBroken
	case st.Disputed:
		return kindDisputed
	case st.Partial:
		return kindPartial
	case st.Unfinished():
		return kindUnfinished
	case st.Kept:
		return kindKept
	case st.Readers > 0:
		return kindShared
	}
	return kindHeld
}

// notes returns the details shown next to a lock's state: the notes of redlock list, the node count if some nodes
// lack the lock, and the remaining TTL.
func (m *Monitor) notes(st inspect.Lock, state string) []string {
	var notes []string
	if text := inspect.Notes(st, m.inspector.Store, "kept for another "+timeLeftText(st.Remaining)); text != "" && text != state {
		notes = append(notes, text)
	}
	if share := inspect.LargestShare(st.Votes); m.inspector.Store == store.Redis && share < len(st.Votes) {
		notes = append(notes, fmt.Sprintf("on %d of %d nodes", share, len(st.Votes)))
	}
	if st.Unknown() {
		notes = append(notes, "may be held")
	}
	if left := inspect.Remaining(st.Status); left > 0 && !st.Kept && !st.NoTTL {
		notes = append(notes, timeLeftText(left)+" of TTL left")
	}
	return notes
}
