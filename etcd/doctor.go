package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
)

// examLimit bounds each of the two steps of examine.
const examLimit = 2400 * time.Millisecond

// exam is what one member has said.
type exam struct {
	addr string
	// status may be nil: some versions tell only root.
	status *pb.StatusResponse
	err    error
}

// examine asks every member. The error says why nothing can be locked.
func (s *store) examine(ctx context.Context) ([]exam, error) {
	first, cancel := context.WithTimeout(ctx, examLimit)
	defer cancel()
	// etcd checks rights and space for a write even if its condition never holds.
	key := s.prefix + "probe"
	_, err := s.doIf(first, clientv3.OpPut(key, ""), createdAt(key, -1))
	var inquiries []*inquiry
	if l, err := s.current.get(first); err == nil {
		ctx = l.sign(ctx)
		inquiries = s.survey(l)
	}
	ctx, cancel = context.WithTimeout(ctx, examLimit)
	defer cancel()
	exams := make([]exam, len(s.members))
	var all sync.WaitGroup
	for i, m := range s.members {
		all.Go(func() {
			e := &exams[i]
			e.addr = m.addr
			e.status, _ = m.status(ctx)
			e.err = m.probe(ctx, s.prefix)
		})
	}
	all.Wait()
	for _, q := range inquiries {
		select {
		case <-q.done:
		case <-ctx.Done():
		}
	}
	err = cmp.Or(s.census.refusal(), err)
	for i, e := range exams {
		if answered(e.err) && err != nil && answered(err) {
			exams[i].err = err
		}
	}
	return exams, err
}

func (s *store) Nodes(ctx context.Context) (states []backend.NodeState) {
	exams, _ := s.examine(ctx) // each member has its own error
	for _, e := range exams {
		state := backend.NodeState{Node: e.addr, Err: e.err, HasRecords: e.err == nil}
		if e.status != nil {
			state.RunID, state.Version = strconv.FormatUint(e.status.Header.GetMemberId(), 16), e.status.Version
		}
		states = append(states, state)
	}
	return states
}

// Init has nothing to set up.
func (s *store) Init(ctx context.Context) []backend.NodeState { return s.Nodes(ctx) }

func (s *store) Doctor(ctx context.Context) (findings []backend.Finding, err error) {
	exams, err := s.examine(ctx)
	for _, e := range exams {
		findings = append(findings, finding(e.addr, "member", "serves, with a majority behind it", e.err))
		if e.status != nil {
			findings = append(findings, checkVersion(e.addr, e.status.Version))
		}
	}
	return append(findings, finding("", "locks", fmt.Sprintf("keys below %q can be read and written", s.prefix), err)), err
}

func finding(node, check, well string, err error) backend.Finding {
	if err == nil {
		return backend.Finding{Node: node, Check: check, Severity: backend.SeverityOK, Text: well}
	}
	remedy := "check the address and TLS, and that most members run: etcdctl endpoint health --cluster"
	_, lone := errors.AsType[*loneError](err)
	switch {
	case lone || isAny(err, backend.ErrMismatch):
		remedy = "name only the members of one cluster: etcdctl member list"
	case isAny(err, backend.ErrNotPermitted):
		remedy = "check user and password, and run: etcdctl role grant-permission ROLE --prefix=true readwrite PREFIX"
	case isAny(err, backend.ErrUnfit):
		remedy = "see etcdctl alarm list; for space, compact, defragment and disarm, and set --auto-compaction-retention"
	}
	return backend.Finding{Node: node, Check: check, Severity: backend.SeverityFailure, Text: err.Error(), Remedy: remedy, Err: err}
}

func checkVersion(node, version string) backend.Finding {
	var numbers []int
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part) // 0 for a part such as 0-rc
		numbers = append(numbers, n)
	}
	before := func(other ...int) bool { return slices.Compare(numbers, other) < 0 }
	f := finding(node, "version", "etcd "+version, nil)
	switch {
	case before(3, 4):
		f.Severity, f.Text, f.Remedy = backend.SeverityWarning, f.Text+" wakes no waiter", "upgrade to 3.5.13 or later"
	case before(3, 4, 31) || !before(3, 5) && before(3, 5, 13):
		f.Severity, f.Text = backend.SeverityHint, f.Text+": a leader that has stood still may end leases early"
		f.Remedy = "upgrade to 3.4.31, 3.5.13 or later"
	}
	return f
}
