package monitor

import (
	"cmp"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// lockRow is a row of the table of locks. The template adds no words to it, so that the filter can search all that
// the row shows.
type lockRow struct {
	Name  string
	Level level
	// Holders has the holder of a lock, or some of the slots of a semaphore.
	IsSemaphore bool
	Holders     []holderLine
	MoreHolders string
	// FoldedReaders are shown only after a click on MoreReaders.
	Readers       []string
	FoldedReaders []string
	MoreReaders   string
	Since         string
	SinceKnown    bool
	State         string
	Notes         []string
	Waiters       []waiterLine
	// NoWaiters takes the place of an empty list, and QueueNotes follow the list.
	NoWaiters  string
	QueueNotes []string
	Advice     []adviceLine

	// aliases are found by the filter too.
	aliases []string
}

type holderLine struct {
	Owner string
	// Slot is the name of the lock, and Age follows it. Both are empty unless the lock is a slot.
	Slot, Age string
	Token     string
}

type waiterLine struct {
	// Position counts from 1.
	Position int
	Text     string
}

type adviceLine struct {
	Label   string
	Message message
}

// A row names this many waiters, readers and slots, so that one lock cannot fill the screen. It also shows what the
// filter finds among the others.
const maxWaiters, maxReaders, maxSlots = 5, 3, 5

// oldQueue is the age from which a row says when its waiters were read.
const oldQueue = 10 * time.Second

const unknownText = "unknown"

// texts returns all that the filter searches.
func (r lockRow) texts() []string {
	texts := slices.Concat([]string{r.Name, r.MoreHolders, r.MoreReaders, r.Since, r.State, r.NoWaiters},
		r.Readers, r.FoldedReaders, r.Notes, r.QueueNotes, r.aliases)
	for _, h := range r.Holders {
		texts = append(texts, h.texts()...)
	}
	for _, w := range r.Waiters {
		texts = append(texts, w.Text)
	}
	for _, a := range r.Advice {
		texts = append(texts, a.Label+" "+a.Message.Sentence, a.Message.Command)
	}
	return texts
}

func (h holderLine) texts() []string { return []string{h.Owner, h.Slot + h.Age, h.Token} }

func newLockRow(e entry, q queue, f filter) lockRow {
	row := lockRow{Name: ui.Printable(e.name), IsSemaphore: e.isSemaphore, Since: unknownText, aliases: []string{e.name}}
	oldest := &lock{}
	for _, l := range e.locks {
		if l.olderThan(oldest) {
			oldest = l
		}
	}
	if age := oldest.Age(); age != "" {
		row.Since, row.SinceKnown = age+" ago", true
	}
	if e.isSemaphore {
		row.addSlots(e.locks, f)
	} else {
		row.addLock(e.locks[0], f)
	}
	if slices.ContainsFunc(e.locks, (*lock).needsAttention) {
		row.Level = levelWarning
	}
	row.addWaiters(q, f)
	return row
}

func (r *lockRow) addLock(l *lock, f filter) {
	r.Holders = []holderLine{{Owner: l.Holder, Token: l.tokenText()}}
	r.State, r.Notes = l.kind.text(), l.notes
	if l.kind == kindPartial {
		r.Level = levelUnknown
	}
	r.addAdvice("To do:", l)
	for i, name := range l.readerNames {
		if i < maxReaders || l.readers == maxReaders+1 || f.finds(name) { // folding one name would save no line
			r.Readers = append(r.Readers, name)
		} else {
			r.FoldedReaders = append(r.FoldedReaders, name)
		}
	}
	unnamed := moreText(l.readers - len(l.readerNames))
	if len(r.FoldedReaders) == 0 {
		r.MoreHolders = unnamed
		return
	}
	r.MoreReaders = count(l.readers-len(r.Readers)).String() + " more"
	if unnamed != "" {
		r.FoldedReaders = append(r.FoldedReaders, unnamed)
	}
}

// addSlots names the slots that f finds first, then those that need attention, and then the oldest.
func (r *lockRow) addSlots(slots []*lock, f filter) {
	taken := 0
	found := make(map[*lock]bool)
	for _, l := range slots {
		if l.kind != kindPartial {
			taken++
		}
		found[l] = f != "" && f.finds(slices.Concat(l.slotLine().texts(), l.slotNotes(), l.slotAliases())...)
	}
	r.State = ui.SlotsText(taken) + " taken"
	r.aliases = append(r.aliases, "slots") // also if the state is in the singular
	sorted := slices.SortedStableFunc(slices.Values(slots), func(a, b *lock) int {
		return cmp.Or(
			cmp.Compare(oneIf(found[b]), oneIf(found[a])),
			cmp.Compare(oneIf(b.needsAttention()), oneIf(a.needsAttention())),
			a.since.Compare(b.since))
	})
	for _, l := range sorted[:min(len(sorted), maxSlots)] {
		r.Holders = append(r.Holders, l.slotLine())
		r.Notes = append(r.Notes, l.slotNotes()...)
		r.aliases = append(r.aliases, l.slotAliases()...)
		r.addAdvice("To do for "+l.Name+":", l)
	}
	r.MoreHolders = moreText(len(slots) - len(r.Holders))
}

func (r *lockRow) addAdvice(label string, l *lock) {
	if l.advice.Sentence != "" {
		r.Advice = append(r.Advice, adviceLine{label, l.advice})
	}
}

func (r *lockRow) addWaiters(q queue, f filter) {
	for i, w := range q.first {
		if text := waiterText(w); i < maxWaiters || f.finds(text) {
			r.Waiters = append(r.Waiters, waiterLine{i + 1, text})
		}
	}
	switch more := moreText(q.waiting - len(r.Waiters)); {
	case more != "":
		r.QueueNotes = append(r.QueueNotes, more)
	case q.waiting == 0 && q.read.IsZero():
		r.NoWaiters = "not read yet"
	case q.waiting == 0:
		r.NoWaiters = "none"
	}
	if age := time.Since(q.read); !q.read.IsZero() && age >= oldQueue {
		r.QueueNotes = append(r.QueueNotes, "as of "+durationText(age)+" ago")
	}
}

func (l *lock) slotLine() holderLine {
	line := holderLine{Owner: l.Holder, Slot: l.Name, Token: l.tokenText()}
	if age := l.Age(); age != "" {
		line.Age = ", for " + age
	}
	return line
}

// slotNotes describes a slot that is not simply held.
func (l *lock) slotNotes() []string {
	if l.kind == kindHeld {
		return nil
	}
	return append([]string{l.Name + ": " + l.kind.text()}, l.notes...)
}

// slotAliases lets a slot be found like any lock, by its unquoted name and by the state "held".
func (l *lock) slotAliases() []string { return []string{l.name, l.kind.text()} }

func (l *lock) tokenText() string {
	if l.token == 0 {
		return ""
	}
	return "token " + l.token.String()
}

func waiterText(w redlock.Waiter) string {
	text := cmp.Or(ui.Escape(w.Owner), "a client of another kind")
	if w.Mode == redlock.Shared {
		text += ", shared"
	}
	if !w.Since.IsZero() {
		text += ", for\u00a0" + durationText(time.Since(w.Since))
	}
	return text
}

// moreText ends a list that omits n items. It is empty if the list is complete.
func moreText(n int) string {
	if n <= 0 {
		return ""
	}
	return "and " + count(n).String() + " more"
}
