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
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

// memberReport is the result of the check of one member.
type memberReport struct {
	backend.NodeState
	mode    string        // leader, follower, observer, standalone, or empty if unknown
	longest time.Duration // session timeout
}

// checkMembers asks all members in parallel. It calls passed for each one that can grant a lock.
func (s *store) checkMembers(ctx context.Context, passed func()) []memberReport {
	reports := make([]memberReport, len(s.members))
	var wg sync.WaitGroup
	for i, member := range s.members {
		wg.Go(func() {
			reports[i] = s.checkMember(ctx, member)
			if reports[i].Err == nil {
				passed()
			}
		})
	}
	wg.Wait()
	return reports
}

// checkMember makes its two connections at once, because there is no time for two slow handshakes in a row.
func (s *store) checkMember(ctx context.Context, member string) (e memberReport) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var version, mode string
	var describing sync.WaitGroup
	describing.Go(func() { version, mode = s.describe(ctx, member) })
	e.Node = member
	e.longest, e.Err = s.probe(ctx, member)
	if e.Err == nil {
		describing.Wait()
		e.HasRecords = true // ZooKeeper needs no Init
		e.Version, e.mode = version, mode
	}
	return e
}

// probe tests a lock through one member, and returns the timeout of its longest session.
func (s *store) probe(ctx context.Context, member string) (time.Duration, error) {
	return withOwnSession(ctx, s, []string{member}, s.Limits().MaxTTL, func(z *session) (time.Duration, error) {
		err := z.dryRun(s.base)
		return z.route.granted(), err
	})
}

// dryRun creates an ephemeral node in a transaction whose next operation always fails. That tests the
// permissions, the kind of session and the quorum without changing anything.
func (s *session) dryRun(dir string) error {
	node := path.Join(dir, s.dialect.newPrefix(backend.Exclusive))
	create := &zk.CreateRequest{Path: node, Acl: s.acl, Flags: zk.FlagEphemeral}
	_, err := s.conn.Multi(create, &zk.CheckVersionRequest{Path: node, Version: 1})
	if errors.Is(err, zk.ErrNoNode) && dir != "/" {
		return s.dryRun(path.Dir(dir))
	}
	// Within a transaction, the leader reports a follower's local session as expired. Other writes succeed.
	if errors.Is(err, zk.ErrSessionExpired) {
		return cmp.Or(s.catchUp(dir), errLocalSession)
	}
	return ignore(err, zk.ErrBadVersion)
}

// Hindrance returns nil, because the store has its own connections.
func (*store) Hindrance() error { return nil }

// Ping uses a session of the pool, whereas Nodes opens one at every member.
func (s *store) Ping(ctx context.Context) error {
	_, err := query(ctx, s, adminTTL, func(z *session) (any, error) { return nil, z.dryRun(s.base) })
	return err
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

// checkAll runs checkMembers and verifyAllServers at the same time: a frozen member uses up the timeout.
func (s *store) checkAll(ctx context.Context) (reports []memberReport, ensembleErr error) {
	var wg sync.WaitGroup
	wg.Go(func() { reports = s.checkMembers(ctx, func() {}) })
	ensembleErr = s.verifyAllServers(ctx)
	wg.Wait()
	return reports, ensembleErr
}

const (
	// nodesTimeout lets Nodes answer a health check that allows five seconds.
	nodesTimeout = 4 * time.Second
	// stragglerGrace is how long Nodes waits for the other members once one has passed.
	stragglerGrace = 1500 * time.Millisecond
)

// Nodes implements driver.Store. Unlike Doctor it serves health checks, so it soon gives up on a silent member.
func (s *store) Nodes(ctx context.Context) (states []backend.NodeState) {
	ctx, cancel := context.WithTimeout(ctx, nodesTimeout)
	defer cancel()
	for _, e := range s.checkMembers(ctx, func() { time.AfterFunc(stragglerGrace, cancel) }) {
		states = append(states, e.NodeState)
	}
	return states
}

// Init implements driver.Store. Each lock creates the nodes that it needs, so Init only checks.
func (s *store) Init(ctx context.Context) (states []backend.NodeState) {
	reports, ensembleErr := s.checkAll(ctx)
	for _, e := range reports {
		e.Err = cmp.Or(e.Err, ensembleErr)
		states = append(states, e.NodeState)
	}
	return states
}

// Doctor implements driver.Store.
func (s *store) Doctor(ctx context.Context) (findings []backend.Finding, err error) {
	reports, ensembleErr := s.checkAll(ctx)
	for _, e := range reports {
		findings = append(findings, e.findings(s.base)...)
	}
	all := backend.Finding{Check: "quorum", Severity: backend.SeverityOK, Text: "locks can be acquired below " + s.base}
	switch {
	case !slices.ContainsFunc(reports, func(e memberReport) bool { return e.Err == nil }):
		err = reports[0].Err
		all.Severity = backend.SeverityFailure
		all.Text = "no member can grant a lock"
		all.Remedy = "fix the problems reported for each member"
		all.Err = err
	case len(reports) == 1:
		all.Severity = backend.SeverityHint
		all.Text = "the URL names only one member, so locks are unavailable whenever it is down"
		all.Remedy = "if this server belongs to an ensemble, name its other members too"
	case errors.Is(ensembleErr, errSeparate):
		err = ensembleErr
		all.Severity = backend.SeverityFailure
		all.Text = strings.TrimSuffix(err.Error(), "; "+nameOneEnsemble)
		all.Remedy = nameOneEnsemble
		all.Err = err
	case ensembleErr != nil:
		all.Severity = backend.SeverityFailure
		all.Text = "it is unknown whether the servers are one ensemble: " + ensembleErr.Error()
		all.Remedy = "fix the problems reported for each member, and try again"
		all.Err = ensembleErr
	}
	return append(findings, all), err
}

// remedy says what to do about the error of a member.
func remedy(err error, base string) string {
	switch {
	case errors.Is(err, errLoginEnforced):
		return "if the server accepts digest logins, put a user and a password in the URL; SASL is not supported"
	case errors.Is(err, lockerr.ErrNotPermitted):
		// A mistyped base is refused too, and its locks would exclude no other client.
		return "use the same login as the other clients; if they also use the base " + base + ", create it for that login " +
			"(zookeeper/README.md#permissions), or add the permissions cdrwa to its ACL and keep the other entries"
	case errors.Is(err, errLocalSession):
		return upgradeSessions
	case errors.Is(err, errQuota):
		return raiseQuota
	case errors.Is(err, lockerr.ErrUnfit):
		return "upgrade ZooKeeper"
	}
	return "check the address and TLS, that a majority of the members is running, and that this host is below maxClientCnxns"
}

func (e memberReport) findings(base string) []backend.Finding {
	member := backend.Finding{Node: e.Node, Check: "member", Severity: backend.SeverityOK, Err: e.Err}
	if e.Err != nil {
		member.Severity = backend.SeverityFailure
		member.Remedy = remedy(e.Err, base)
		member.Text = strings.TrimSuffix(e.Err.Error(), "; "+member.Remedy)
		return []backend.Finding{member}
	}
	member.Text = fmt.Sprintf("%s, version %s", cmp.Or(e.mode, "available"), cmp.Or(e.Version, "unknown"))
	findings := []backend.Finding{member, {
		Node: e.Node, Check: "session", Severity: backend.SeverityOK, Text: fmt.Sprintf("a TTL can be %v at most", e.longest),
	}}
	if e.mode != "standalone" && mayLoseWrites(e.Version) {
		findings = append(findings, backend.Finding{
			Node: e.Node, Check: "version", Severity: backend.SeverityHint,
			Text:   "ZooKeeper " + e.Version + " may lose confirmed writes in an election, so a lock may get a second holder or stay held",
			Remedy: "upgrade to 3.8.5 or a later 3.8, or to 3.9.4 or later",
		})
	}
	return findings
}

// mayLoseWrites reports whether an ensemble of this version has a known bug that loses confirmed writes.
// ZOOKEEPER-4785 was fixed in 3.8.5 and 3.9.2. Only 3.9.3 has ZOOKEEPER-4925.
func mayLoseWrites(version string) bool {
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil || major != 3 {
		return false
	}
	switch minor {
	case 8:
		return patch < 5
	case 9:
		return patch < 2 || patch == 3
	}
	return minor < 8
}
