package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/nodetext"
)

// page is the data of web/page.html. All text from the store has passed ui.Escape or ui.Printable, so
// it has no control characters. The template escapes markup.
type page struct {
	Store string
	// Mode is empty unless the store is Redis.
	Mode string
	// Scope says which of the locks in the store the monitor sees.
	Scope   string
	Words   nodetext.Words
	Verdict verdict
	Nodes   []nodeCard
	// General are the doctor's findings about the whole store. With one server, its card has them instead.
	General findingList
	// NodesAge and ExamAge are the ages of those polls, or empty before their first run.
	NodesAge string
	ExamAge  string
	Filter   string
	Locks    lockTable
}

// nodeCard is one node on the page.
type nodeCard struct {
	Name     string
	Version  string
	Level    level
	Summary  string
	Fault    string
	Findings findingList
	// Outdated is true if the node has changed since the doctor ran.
	Outdated bool
}

// findingList separates the findings that need attention from the checks that passed.
type findingList struct {
	Notable []finding
	Passed  []finding
}

type finding struct {
	Level    level
	Severity redlock.Severity
	Check    string
	Text     string
	Remedy   string
}

func (f finding) isFailure() bool { return f.Severity == redlock.SeverityFailure }

// lockTable is the locks on the page.
type lockTable struct {
	// Age is the age of the list, or empty if there is none yet.
	Age string
	// Error says why the last list has failed.
	Error string
	// Doubt says why the list may be wrong.
	Doubt string
	// Total counts all locks, Matching those that pass the filter, and Hidden those of them without a row.
	Total    count
	Matching count
	Hidden   count
	// Waiting counts the known waiters of all locks, and Unread the locks whose waiters are not known.
	Waiting count
	Unread  count
	// Oldest is the lock whose age is in the metrics.
	Oldest *lock
	Rows   []lockRow
}

type lockRow struct {
	*lock
	Level level
	// The row of a semaphore has some of its Slots in place of a holder.
	IsSemaphore bool
	Slots       []*lock
	MoreSlots   count
	// QueueRead is false until the store has said who waits. QueueAge is set if the answer is old.
	QueueRead   bool
	QueueAge    string
	Waiters     []string
	MoreWaiters count
}

const (
	// maxRows keeps the page quick. The filter searches all locks.
	maxRows = 200
	// maxWaiters is how many waiters a row names.
	maxWaiters = 5
	// oldQueue is the age from which a row says when its waiters were read.
	oldQueue = 10 * time.Second
)

func (m *Monitor) page(filter string) page {
	s := m.snapshot()
	p := page{
		Store:    m.inspector.Store.String(),
		Mode:     m.advisor.Config.Mode(),
		Scope:    ui.Escape(m.scope()),
		Words:    m.words,
		Verdict:  m.judge(s),
		NodesAge: ageText(s.health.run),
		ExamAge:  ageText(s.doctor.run),
		Filter:   filter,
		Locks:    m.lockTable(s, strings.ToLower(strings.TrimSpace(filter))),
	}
	if !m.words.OneServer() {
		p.General = m.listFindings(s.findings(""))
	}
	for _, n := range s.health.nodes {
		p.Nodes = append(p.Nodes, m.nodeCard(s, n))
	}
	return p
}

func (m *Monitor) scope() string {
	kind, name := m.advisor.Config.Scope()
	if name == "" {
		return "no " + kind
	}
	return kind + " " + name
}

func (m *Monitor) nodeCard(s state, n redlock.NodeState) nodeCard {
	works, fails := m.inspector.Summaries(m.words)
	findings := s.nodeFindings(n)
	if m.words.OneServer() {
		findings = append(findings, s.findings("")...)
		if !s.works(n) {
			findings = slices.DeleteFunc(findings, inspect.IsModeHint)
		}
	}
	card := nodeCard{
		Name:     ui.Escape(n.Node),
		Version:  ui.Escape(n.Version),
		Level:    levelGood,
		Summary:  works,
		Fault:    ui.Escape(ui.Render(m.advisor.Commands, inspect.Fault(n, s.health.nodes), n.Err)),
		Findings: m.listFindings(findings),
		Outdated: s.doctor.done() && s.doctorOutdated(n.Node),
	}
	switch {
	case s.onlyReads(n):
		card.Level = levelHint
		card.Summary = "answers"
		card.Fault = "" // the error concerns the monitor's user, and the verdict explains it
	case !inspect.Votes(n) && m.words.OneServer():
		card.Level = levelBad
		card.Summary = inspect.ServerState(n)
	case !inspect.Votes(n):
		card.Level = levelBad
		card.Summary = fails + ": " + inspect.ServerState(n)
	case !s.works(n):
		card.Level = levelBad
		card.Summary = fails
	case n.Standing == standingReady:
		card.Summary = works + " with the next lock: the waiting time is over"
	case slices.ContainsFunc(findings, func(f redlock.Finding) bool { return f.Severity == redlock.SeverityWarning }):
		card.Level = levelWarning
	}
	if slices.ContainsFunc(card.Findings.Notable, func(f finding) bool { return strings.HasSuffix(f.Text, card.Fault) }) {
		card.Fault = "" // the doctor says the same
	}
	if i := slices.IndexFunc(card.Findings.Notable, finding.isFailure); i >= 0 && m.words.OneServer() {
		if n.Left > 0 {
			card.Findings.Notable[i].Text = cmp.Or(card.Fault, card.Findings.Notable[i].Text) // the time that is left now
		}
		card.Fault = ""
	}
	return card
}

func (m *Monitor) listFindings(findings []redlock.Finding) findingList {
	var list findingList
	for _, f := range findings {
		shown := finding{severityLevel(f.Severity), f.Severity, m.words.Check(f.Check), ui.Escape(inspect.FindingText(f)), ui.Escape(f.Remedy)}
		if f.Severity == redlock.SeverityOK {
			list.Passed = append(list.Passed, shown)
		} else {
			list.Notable = append(list.Notable, shown)
		}
	}
	return list
}

func severityLevel(s redlock.Severity) level {
	switch s {
	case redlock.SeverityOK:
		return levelGood
	case redlock.SeverityHint:
		return levelHint
	case redlock.SeverityWarning:
		return levelWarning
	}
	return levelBad
}

// lockTable returns the locks that match filter, which is in lower case. Those that need attention
// come first, then those with waiters, then the rest. Each group is sorted by name.
func (m *Monitor) lockTable(s state, filter string) lockTable {
	var needsAttention, contended, rest []entry
	matches := func(l *lock) bool { return l.matches(filter) }
	for _, e := range s.listing.entries {
		q := s.queues.of(e)
		switch {
		case !slices.ContainsFunc(e.locks, matches) && !q.matches(filter) && filter != "":
		case slices.ContainsFunc(e.locks, (*lock).needsAttention):
			needsAttention = append(needsAttention, e)
		case q.waiting > 0:
			contended = append(contended, e)
		default:
			rest = append(rest, e)
		}
	}
	matching := slices.Concat(needsAttention, contended, rest)
	waiting, unread := s.totals()
	t := lockTable{
		Age:      ageText(s.listing.read.run),
		Doubt:    s.listWarning(),
		Total:    count(len(s.listing.entries)),
		Matching: count(len(matching)),
		Hidden:   count(max(len(matching)-maxRows, 0)),
		Waiting:  count(waiting),
		Unread:   count(unread),
		Oldest:   s.listing.oldest(),
	}
	if s.listing.err != nil {
		t.Error = ui.Escape(ui.Render(m.advisor.Commands, ui.ShortText(s.listing.err), s.listing.err))
	}
	for _, e := range matching[:min(len(matching), maxRows)] {
		t.Rows = append(t.Rows, newLockRow(e, s.queues.of(e), filter))
	}
	return t
}

// matches reports whether the owner label of a waiter contains filter, which is in lower case.
func (q queue) matches(filter string) bool {
	return slices.ContainsFunc(q.first, func(w redlock.Waiter) bool {
		return strings.Contains(strings.ToLower(ui.Escape(w.Owner)), filter)
	})
}

func newLockRow(e entry, q queue, filter string) (row lockRow) {
	if e.isSemaphore {
		row = semaphoreRow(e, filter)
	} else {
		row.lock = e.locks[0]
	}
	switch {
	case slices.ContainsFunc(e.locks, (*lock).needsAttention):
		row.Level = levelWarning
	case row.kind == kindPartial:
		row.Level = levelUnknown
	}
	row.QueueRead = !q.read.IsZero()
	if age := time.Since(q.read); row.QueueRead && age >= oldQueue {
		row.QueueAge = durationText(age)
	}
	for _, w := range q.first[:min(len(q.first), maxWaiters)] {
		row.Waiters = append(row.Waiters, waiterText(w))
	}
	row.MoreWaiters = count(q.waiting - len(row.Waiters))
	return row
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

// ageText is empty if there was no run.
func ageText(r run) string {
	if !r.done() {
		return ""
	}
	return durationText(r.age())
}

// durationText formats every time on the page, with the units of the doctor's findings. It is coarse,
// so that the page changes little while it is being read.
func durationText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(d, 0)/time.Second) // a node's clock may be ahead of ours
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
}

// count is a number that is shown with commas, as in 10,000.
type count int

func (c count) String() string {
	if c < 1000 {
		return strconv.Itoa(int(c))
	}
	return fmt.Sprintf("%v,%03d", c/1000, int(c%1000))
}
