package monitor

import (
	"cmp"
	"slices"
	"strings"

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
	// Details are those of Verdict, as one paragraph.
	Details message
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
	Fault    message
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
	Text     message
	Remedy   message
}

func (f finding) isFailure() bool { return f.Severity == redlock.SeverityFailure }

// repeats reports whether f says the same as a node's fault, which may end with the remedy.
func (f finding) repeats(fault message) bool {
	hasRemedy := f.Remedy.Sentence != "" && strings.HasSuffix(fault.Sentence, f.Remedy.Sentence)
	return hasRemedy || strings.HasSuffix(f.Text.Sentence, fault.Sentence)
}

// lockTable is the locks on the page.
type lockTable struct {
	// Age is the age of the list, or empty if there is none yet.
	Age string
	// Error says why the last list has failed.
	Error message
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

// maxRows keeps the page quick. The filter searches all locks.
const maxRows = 200

func (m *Monitor) page(query string) page {
	s := m.snapshot()
	p := page{
		Store:    m.inspector.Store.String(),
		Mode:     m.advisor.Config.Mode(),
		Scope:    ui.Escape(m.scope()),
		Words:    m.words,
		Verdict:  m.judge(s),
		NodesAge: ageText(s.health.run),
		ExamAge:  ageText(s.doctor.run),
		Filter:   query,
		Locks:    m.lockTable(s, newFilter(query)),
	}
	p.Details = newMessage(strings.Join(p.Verdict.Details, " "))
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
		Fault:    newMessage(ui.Render(m.advisor.Commands, inspect.Fault(n, s.health.nodes), n.Err)),
		Findings: m.listFindings(findings),
		Outdated: s.doctor.done() && s.doctorOutdated(n.Node),
	}
	switch {
	case s.onlyReads(n):
		card.Level = levelHint
		card.Summary = "answers"
		card.Fault = message{} // the error concerns the monitor's user, and the verdict explains it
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
	if slices.ContainsFunc(card.Findings.Notable, func(f finding) bool { return f.repeats(card.Fault) }) {
		card.Fault = message{}
	}
	if i := slices.IndexFunc(card.Findings.Notable, finding.isFailure); i >= 0 && m.words.OneServer() {
		if n.Left > 0 {
			card.Findings.Notable[i].Text = cmp.Or(card.Fault, card.Findings.Notable[i].Text) // the time that is left now
		}
		card.Fault = message{}
	}
	return card
}

func (m *Monitor) listFindings(findings []redlock.Finding) findingList {
	var list findingList
	for _, f := range findings {
		shown := finding{severityLevel(f.Severity), f.Severity, m.words.Check(f.Check), newMessage(inspect.FindingText(f)), newMessage(f.Remedy)}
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

// lockTable returns the locks that pass f. Those that need attention
// come first, then those with waiters, then the rest. Each group is sorted by name.
func (m *Monitor) lockTable(s state, f filter) lockTable {
	var needsAttention, contended, rest []entry
	entries := s.entries()
	for _, e := range entries {
		q := s.queues.of(e)
		switch {
		case f != "" && !f.finds(newLockRow(e, q, f).texts()...):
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
		Total:    count(len(entries)),
		Matching: count(len(matching)),
		Hidden:   count(max(len(matching)-maxRows, 0)),
		Waiting:  count(waiting),
		Unread:   count(unread),
		Oldest:   s.listing.oldest(),
	}
	if s.listing.err != nil {
		t.Error = newMessage(ui.Render(m.advisor.Commands, ui.ShortText(s.listing.err), s.listing.err))
	}
	for _, e := range matching[:min(len(matching), maxRows)] {
		t.Rows = append(t.Rows, newLockRow(e, s.queues.of(e), f))
	}
	return t
}
