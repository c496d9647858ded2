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
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

const (
	// checkTimeout bounds checkMembers. Its first step has to connect, and may use connectTimeout of that.
	checkTimeout = 4800 * time.Millisecond
	// memberTimeout bounds its second step, which asks each member.
	memberTimeout = 2400 * time.Millisecond
	// checkRetryDelay is the back-off before its first step is repeated.
	checkRetryDelay = 50 * time.Millisecond
)

// memberReport is the result of the check of one member.
type memberReport struct {
	addr string
	// status may be nil: some versions give it only to root.
	status *pb.StatusResponse
	err    error
}

// checkMembers asks every member. The error says why nothing can be locked.
func (s *store) checkMembers(ctx context.Context) ([]memberReport, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	first, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err := s.checkWrite(first)
	var comparisons []*comparison
	if l, err := s.current.get(first); err == nil {
		ctx = l.withToken(ctx)
		comparisons = s.compareAll(l)
	}
	ctx, cancel = context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	reports := make([]memberReport, len(s.members))
	var all sync.WaitGroup
	for i, m := range s.members {
		all.Go(func() {
			e := &reports[i]
			e.addr = m.addr
			e.status, _ = m.status(ctx)
			e.err = m.probe(ctx, s.prefix)
		})
	}
	all.Wait()
	for _, q := range comparisons {
		select {
		case <-q.done:
		case <-ctx.Done():
		}
	}
	err = cmp.Or(s.membership.conflict(), err)
	for i, e := range reports {
		if answered(e.err) && err != nil && answered(err) {
			reports[i].err = err
		}
	}
	return reports, err
}

// checkWrite returns nil if keys can be written. Once a member has failed, the others get only a second to
// answer, so checkWrite tries again while a handshake is in progress.
func (s *store) checkWrite(ctx context.Context) error {
	write := func() error {
		// etcd checks permissions and space for a write even if its condition never holds.
		key := s.prefix + "probe"
		_, err := s.doIf(ctx, clientv3.OpPut(key, ""), createdAt(key, -1))
		return err
	}
	connecting := func(m *member) bool { return m.clientConn().GetState() == connectivity.Connecting }
	err := write()
	for !answered(err) && slices.ContainsFunc(s.members, connecting) && wait.Sleep(ctx, checkRetryDelay) {
		if latest := write(); ctx.Err() == nil { // a timeout says less than the earlier error
			err = latest
		}
	}
	return err
}

// Hindrance returns nil, because the store has its own connections.
func (*store) Hindrance() error { return nil }

// Ping uses one member, as a lock does, so it need not wait for a silent one.
func (s *store) Ping(ctx context.Context) error { return s.checkWrite(ctx) }

func (s *store) Nodes(ctx context.Context) (states []backend.NodeState) {
	reports, _ := s.checkMembers(ctx) // each member has its own error
	for _, e := range reports {
		state := backend.NodeState{Node: e.addr, Err: e.err, HasRecords: e.err == nil}
		if e.status != nil {
			state.RunID = strconv.FormatUint(e.status.Header.GetMemberId(), 16)
			state.Version = e.status.Version
		}
		states = append(states, state)
	}
	return states
}

// Init has nothing to set up.
func (s *store) Init(ctx context.Context) []backend.NodeState { return s.Nodes(ctx) }

func (s *store) Doctor(ctx context.Context) ([]backend.Finding, error) {
	reports, err := s.checkMembers(ctx)
	byMember := make([][]backend.Finding, len(reports))
	var all sync.WaitGroup
	for i, e := range reports {
		all.Go(func() { byMember[i] = s.examine(ctx, s.members[i], e) })
	}
	if err == nil {
		err = s.checkProxy(ctx)
	}
	all.Wait()
	return append(slices.Concat(byMember...), s.finding("", "locks", fmt.Sprintf("keys below %q can be read and written", s.prefix), err)), err
}

// examine returns the findings on one member.
func (s *store) examine(ctx context.Context, m *member, e memberReport) []backend.Finding {
	findings := []backend.Finding{s.finding(e.addr, "member", "the member answers and can reach a majority", e.err)}
	if e.status != nil {
		findings = append(findings, checkVersion(e.addr, e.status.Version))
	}
	if e.err == nil {
		findings = append(findings, s.checkSpace(ctx, m, e.status))
	}
	return findings
}

func (c *cluster) finding(node, check, okText string, err error) backend.Finding {
	if err == nil {
		return okFinding(node, check, okText)
	}
	remedy := c.remedy(err)
	text := strings.TrimSuffix(err.Error(), "; "+remedy)
	return backend.Finding{Node: node, Check: check, Severity: backend.SeverityFailure, Text: text, Remedy: remedy, Err: err}
}

func okFinding(node, check, text string) backend.Finding {
	return backend.Finding{Node: node, Check: check, Severity: backend.SeverityOK, Text: text}
}

func (c *cluster) remedy(err error) string {
	_, lone := errors.AsType[*standaloneError](err)
	switch {
	case lone || isAny(err, lockerr.ErrMismatch):
		return nameOneCluster
	case isAny(err, errProxyLogin):
		return "name the members of the cluster instead of the grpc-proxy"
	case isAny(err, rpctypes.ErrPermissionDenied):
		// A mistyped namespace is refused too, and its locks would exclude no other client.
		return fmt.Sprintf("if the other clients also use the prefix %q, let this user read and write it: see etcd/README.md#permissions", c.prefix)
	case isAny(err, lockerr.ErrNotPermitted):
		return "check the user and the password"
	case isAny(err, rpctypes.ErrNoSpace):
		return freeSpace + "; then disarm the alarm NOSPACE"
	case isAny(err, rpctypes.ErrCorrupt):
		return "replace the corrupt member before you disarm the alarm CORRUPT"
	}
	return "check the address and TLS, and that a majority of the members is running"
}

func checkVersion(node, version string) backend.Finding {
	var numbers []int
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part) // 0 for a part such as 0-rc
		numbers = append(numbers, n)
	}
	before := func(other ...int) bool { return slices.Compare(numbers, other) < 0 }
	unpatched35 := !before(3, 5) && before(3, 5, 13)
	f := okFinding(node, "version", "etcd "+version)
	switch {
	case before(3, 4):
		f.Severity = backend.SeverityWarning
		f.Text += " is too old to notify waiting clients"
		f.Remedy = "upgrade to 3.5.13 or later"
	case before(3, 4, 31) || unpatched35:
		f.Severity = backend.SeverityHint
		f.Text += ": a leader that was suspended may end leases early"
		f.Remedy = "upgrade to 3.4.31, 3.5.13 or later"
	}
	return f
}
