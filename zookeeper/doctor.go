package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
)

// exam is what one member has shown.
type exam struct {
	backend.NodeState
	mode    string        // leader, follower, observer, standalone, or empty if unknown
	longest time.Duration // session timeout
}

// examine asks all members side by side.
func (s *store) examine(ctx context.Context) []exam {
	exams := make([]exam, len(s.members))
	var wg sync.WaitGroup
	for i, member := range s.members {
		wg.Go(func() {
			e := &exams[i]
			e.Node = member
			if e.longest, e.Err = s.probe(ctx, member); e.Err == nil {
				e.HasRecords = true // there is nothing to declare
				e.Version, e.mode = s.describe(ctx, member)
			}
		})
	}
	wg.Wait()
	return exams
}

// probe rehearses a lock through one member, and returns the timeout of its longest session.
func (s *store) probe(ctx context.Context, member string) (time.Duration, error) {
	return visit(ctx, s, []string{member}, s.Limits().MaxTTL, func(z *session) (time.Duration, error) {
		err := z.rehearse(s.base)
		return z.route.granted(), err
	})
}

// rehearse creates an ephemeral node in a transaction that is bound to fail after that. So it tries
// the rights, the kind of session and the quorum, and changes nothing.
func (s *session) rehearse(dir string) error {
	node := path.Join(dir, s.dialect.newPrefix(backend.Exclusive))
	create := &zk.CreateRequest{Path: node, Acl: s.acl, Flags: zk.FlagEphemeral}
	_, err := s.conn.Multi(create, &zk.CheckVersionRequest{Path: node, Version: 1})
	if errors.Is(err, zk.ErrNoNode) && dir != "/" {
		return s.rehearse(path.Dir(dir))
	}
	// Within a transaction, the leader calls a follower's local session expired. Other writes still pass.
	if errors.Is(err, zk.ErrSessionExpired) {
		return cmp.Or(s.catchUp(dir), errLocalSession)
	}
	return except(err, zk.ErrBadVersion)
}

var descriptionForm = regexp.MustCompile(`(?s)version: ([\d.]+).*Mode: (\w+)`)

// describe uses the one four-letter word that servers allow by default.
func (s *store) describe(ctx context.Context, member string) (version, mode string) {
	conn, err := s.connect(ctx, member)
	if err != nil {
		return "", ""
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = io.WriteString(conn, "srvr")
	text, _ := io.ReadAll(io.LimitReader(conn, 4096))
	if parts := descriptionForm.FindStringSubmatch(string(text)); parts != nil {
		return parts[1], parts[2]
	}
	return "", ""
}

// examineAll is examine, and examineUnity at the same time: a frozen member takes all the time there is.
func (s *store) examineAll(ctx context.Context) (exams []exam, unity error) {
	var wg sync.WaitGroup
	wg.Go(func() { exams = s.examine(ctx) })
	unity = s.examineUnity(ctx)
	wg.Wait()
	return exams, unity
}

// Nodes implements driver.Store.
func (s *store) Nodes(ctx context.Context) (states []backend.NodeState) {
	for _, e := range s.examine(ctx) {
		states = append(states, e.NodeState)
	}
	return states
}

// Init implements driver.Store. Each lock makes the nodes that it needs, so Init only checks.
func (s *store) Init(ctx context.Context) (states []backend.NodeState) {
	exams, unity := s.examineAll(ctx)
	for _, e := range exams {
		e.Err = cmp.Or(e.Err, unity)
		states = append(states, e.NodeState)
	}
	return states
}

// Doctor implements driver.Store.
func (s *store) Doctor(ctx context.Context) (findings []backend.Finding, err error) {
	exams, unity := s.examineAll(ctx)
	for _, e := range exams {
		findings = append(findings, e.findings()...)
	}
	all := backend.Finding{Check: "quorum", Severity: backend.SeverityOK, Text: "locks can be taken below " + s.base}
	switch {
	case !slices.ContainsFunc(exams, func(e exam) bool { return e.Err == nil }):
		err = exams[0].Err
		all.Severity, all.Text, all.Remedy, all.Err = backend.SeverityFailure, "no member takes a lock", "mend the members", err
	case len(exams) == 1:
		all.Severity, all.Text = backend.SeverityHint, "locks stop with the one member that the URL names"
		all.Remedy = "name three members of an ensemble"
	case errors.Is(unity, errSeparate):
		err = unity
		all.Severity, all.Text, all.Remedy, all.Err = backend.SeverityFailure, err.Error(), "name only members of one ensemble", err
	case unity != nil:
		all.Severity, all.Text = backend.SeverityFailure, "it is unknown whether the servers are one ensemble: "+unity.Error()
		all.Remedy, all.Err = "mend the members, and try again", unity
	}
	return append(findings, all), err
}

func (e exam) findings() []backend.Finding {
	member := backend.Finding{Node: e.Node, Check: "member", Severity: backend.SeverityOK, Err: e.Err}
	if e.Err != nil {
		member.Severity, member.Text = backend.SeverityFailure, e.Err.Error()
		member.Remedy = "check the address and TLS, and that most members of the ensemble run"
		if errors.Is(e.Err, backend.ErrNotPermitted) {
			member.Remedy = "check the password, and give the user the rights cdrw on the base"
		} else if errors.Is(e.Err, backend.ErrUnfit) {
			member.Remedy = "change the server's settings"
		}
		return []backend.Finding{member}
	}
	member.Text = fmt.Sprintf("%s, version %s", cmp.Or(e.mode, "serves"), cmp.Or(e.Version, "unknown"))
	return []backend.Finding{member, {
		Node: e.Node, Check: "session", Severity: backend.SeverityOK, Text: fmt.Sprintf("a TTL can be %v at most", e.longest),
	}}
}
