package monitor

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// health is the result of polling the state of the nodes.
type health struct {
	run
	nodes []redlock.NodeState
	// err says why no lock can be taken.
	err error
	// nodeChanged is when each node was last seen to change, by name. changed is the same for any
	// node, and for err.
	nodeChanged map[string]time.Time
	changed     time.Time
}

const (
	// storeInterval is the minimum interval between doctor runs. It is also the interval between node polls on stores
	// other than Redis, where a poll attempts a write, and on ZooKeeper opens a session with each member.
	storeInterval = 5 * time.Second
	// staleAfter is the age from which data is called stale. A poll of the nodes ends long before that,
	// even if the store is silent.
	staleAfter = 30 * time.Second
)

// healthDue reports whether to poll the nodes. It never backs off, because this poll is cheap, and is slow only when
// it waits for an unresponsive node.
func (m *Monitor) healthDue(s state) bool {
	if m.inspector.Store == store.Redis {
		return s.health.age() >= minInterval
	}
	return s.health.age() >= storeInterval
}

func (m *Monitor) pollHealth(ctx context.Context, before state) {
	began := time.Now()
	h := health{nodes: m.inspector.Locker.Nodes(ctx)}
	for i, n := range h.nodes {
		if m.quarantineExpired(n) {
			h.nodes[i].Standing = standingReady
			h.nodes[i].Err = nil
		}
	}
	h.err = m.inspector.CheckUsable(ctx, h.nodes)
	h.run = runSince(began)
	h.noteChanges(before.health)
	m.update(func(s *state) { s.health = h })
	m.watchQuarantines(ctx, h)
}

// watchQuarantines makes our Locker begin and end the quarantine of a node that has restarted, which would
// otherwise be left to the next job. Inspecting any lock does that, but only if the last configuration that
// the Locker has seen on the nodes was its own.
func (m *Monitor) watchQuarantines(ctx context.Context, h health) {
	restarted := func(n redlock.NodeState) bool {
		return slices.Contains([]string{redlock.StandingNew, redlock.StandingQuarantined, redlock.StandingDurable, standingReady}, n.Standing)
	}
	if m.inspector.Store == store.Redis && slices.ContainsFunc(h.nodes, restarted) {
		_, _ = m.inspector.Locker.Inspect(ctx, "monitor") // the next poll shows any failure
	}
}

// standingReady is the standing that we give a node for which quarantineExpired is true.
const standingReady = "ready"

// quarantineExpired reports whether the quarantine of n is over, and only waits for a client to lift it. The
// next lock does that, and gets the node's vote. Without this an idle store would seem to be down to a
// monitor that was started after the nodes had lost their data, and so may not lift the quarantine itself.
func (m *Monitor) quarantineExpired(n redlock.NodeState) bool {
	timeSuffices := !m.advisor.Config.CounterOnly // otherwise other nodes must know the tokens, too
	return n.Standing == redlock.StandingQuarantined && n.Left == 0 && timeSuffices
}

// noteChanges fills in the times of changes, from the health of the poll before.
func (h *health) noteChanges(before health) {
	h.changed = before.changed
	if (h.err == nil) != (before.err == nil) {
		h.changed = h.ended
	}
	h.nodeChanged = make(map[string]time.Time)
	for _, n := range h.nodes {
		same := func(old redlock.NodeState) bool {
			return old.Node == n.Node && old.Standing == n.Standing && old.RunID == n.RunID
		}
		h.nodeChanged[n.Node] = before.nodeChanged[n.Node]
		if !slices.ContainsFunc(before.nodes, same) {
			h.nodeChanged[n.Node] = h.ended
			h.changed = h.ended
		}
	}
}

// doctorReport is the result of one doctor run.
type doctorReport struct {
	run
	findings []redlock.Finding
	// err says why no lock could be taken. It is nil on Redis, where we count the nodes that work.
	err error
}

// doctorInterval is the time between two doctor runs while nothing changes.
const doctorInterval = 30 * time.Second

// doctorDue reports whether to run the doctor. It runs early if its report is outdated, or if only the doctor has
// found a failure. It does not back off on a large store, because its cost is bounded.
func (s state) doctorDue() bool {
	overrules := slices.ContainsFunc(s.health.nodes, func(n redlock.NodeState) bool { return inspect.Votes(n) && !s.works(n) })
	urgent := s.doctorOutdated("") || overrules || s.doctorError() != nil
	wanted := urgent || s.doctor.age() >= doctorInterval
	return wanted && s.doctor.age() >= storeInterval
}

func (m *Monitor) pollDoctor(ctx context.Context, _ state) {
	began := time.Now()
	findings, err := m.inspector.Locker.Doctor(ctx)
	ui.RenderFindings(m.advisor.Commands, findings)
	if m.inspector.Store == store.Redis {
		err = nil
	}
	m.update(func(s *state) { s.doctor = doctorReport{runSince(began), findings, err} })
}

// doctorOutdated reports whether a node has changed since the last doctor run began. An empty name means any node.
func (s state) doctorOutdated(node string) bool {
	if node == "" {
		return s.health.changed.After(s.doctor.began)
	}
	return s.health.nodeChanged[node].After(s.doctor.began)
}

// doctorError returns why the doctor could not acquire a lock although the nodes look healthy, or nil.
func (s state) doctorError() error {
	if s.health.err != nil || s.doctorOutdated("") {
		return nil
	}
	return s.doctor.err
}

// findings returns the doctor's findings about a node, or with the empty name those about the whole store. If the
// report is outdated, only hints and warnings are left: they are about settings.
func (s state) findings(node string) []redlock.Finding {
	var found []redlock.Finding
	for _, f := range s.doctor.findings {
		about := f.Node
		if _, isNode := s.health.nodeChanged[about]; !isNode {
			about = "" // the test lock of etcd and ZooKeeper has the name of the store
		}
		if isDenial(f.Err) && s.readOnly() {
			f.Severity = redlock.SeverityHint
		}
		lasting := f.Severity == redlock.SeverityHint || f.Severity == redlock.SeverityWarning
		valid := lasting || !s.doctorOutdated(node)
		if about == node && valid && f.Check != "votes" { // the verdict has the votes, and is newer
			found = append(found, f)
		}
	}
	return found
}

// works reports whether n would grant a lock. The doctor finds faults that a node's state does not show, such as
// refused writes.
func (s state) works(n redlock.NodeState) bool {
	return inspect.Votes(n) && !slices.ContainsFunc(s.nodeFindings(n), isFailure)
}

// nodeFindings returns the findings about n, without the quarantine of a node that is ready.
func (s state) nodeFindings(n redlock.NodeState) []redlock.Finding {
	return slices.DeleteFunc(s.findings(n.Node), func(f redlock.Finding) bool {
		return n.Standing == standingReady && errors.Is(f.Err, redlock.ErrQuarantined)
	})
}

func isFailure(f redlock.Finding) bool { return f.Severity == redlock.SeverityFailure }
