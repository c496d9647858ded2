package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// loginTimeout is the timeout for opening a connection, unless the configured ConnectTimeout is longer.
	loginTimeout = 10 * time.Second
	// For discoveryMaxAge after a discovery, only the known primary is probed, provided that it answers
	// within headStart.
	discoveryMaxAge = time.Minute
	headStart       = 200 * time.Millisecond
	// After finding the primary, a discovery waits for the other hosts for as long as the primary's probe
	// took, plus a grace period. Later discoveries use a shorter grace period, because the hosts have been
	// checked before, and renewals are waiting for the result after a failover.
	firstGrace = 500 * time.Millisecond
	laterGrace = 50 * time.Millisecond
	// reprobeInterval is how often the other hosts are asked again while a discovery waits for a silent one. It
	// grows in a lasting outage: see discovery.interval.
	reprobeInterval = 250 * time.Millisecond
)

var errSeparate = &backend.UnfitError{Reason: backend.UnfitSeveralServers, Text: "the hosts are not one database"}

// identity distinguishes servers. A primary and its standbys have the same System, which is empty if the
// user may not read it. Two addresses of the same server also have the same Started.
type identity struct {
	System, Started string
	Writes          bool
}

const (
	identitySQL = beginSQL + `SELECT json_build_object('started', extract(epoch FROM pg_postmaster_start_time())::text,
  'writes', NOT current_setting('transaction_read_only')::boolean, 'system', %s)`
	systemSQL = "(SELECT system_identifier::text FROM pg_control_system())"
)

// hosts finds the one primary among the hosts of a configuration.
type hosts struct {
	// invalidate discards all connections. It is called when the hosts turn out not to be one database.
	invalidate func()
	tasks      *tasks
	demand     *demand
	login      loginFunc

	mu sync.Mutex // guards what follows
	// systems has the identity.System that each address has reported last.
	systems map[string]string
	// chosen is the address of the primary, as the last successful discovery has found it.
	chosen string
	// chosenAt is the time of that discovery, or zero.
	chosenAt time.Time
	// conflictSeen is set if the last discovery has found a second server. The next one waits for all hosts.
	conflictSeen bool
	// searched is the total duration of the discoveries that have failed since the last successful one.
	searched time.Duration
}

// probeResult is the result of a login at one host.
type probeResult struct {
	config  *pgx.ConnConfig
	address string
	identity
	conn *pgx.Conn // nil unless the host accepts writes
	err  error
	took time.Duration
}

// split returns a configuration for each address in config, in their order. They share its maps and TLS settings.
func split(config *pgx.ConnConfig) (each []*pgx.ConnConfig) {
	if usesConnect2(config) {
		return splitConnect2(config)
	}
	for _, f := range attemptsOf(&config.Config) {
		i := slices.IndexFunc(each, func(c *pgx.ConnConfig) bool { return c.Host == f.Host && c.Port == f.Port })
		if i >= 0 { // the same host with different TLS settings
			each[i].Fallbacks = append(each[i].Fallbacks, f)
			continue
		}
		// pgx finds a client certificate by the pointer to its TLS settings, and config.Copy would know only new pointers.
		c := new(*config)
		c.Host = f.Host
		c.Port = f.Port
		c.TLSConfig = f.TLSConfig
		c.Fallbacks = nil
		each = append(each, c)
	}
	return each
}

func addressOf(c *pgx.ConnConfig) string { return net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))) }

// connect returns a connection to the host that takes writes. It fails with ErrUnfit if the hosts
// are not one database. The answers of slow hosts are still checked after it has returned, until lifeCtx ends.
func (h *hosts) connect(lifeCtx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	each := split(config)
	ctx, cancel := context.WithTimeout(lifeCtx, max(each[0].ConnectTimeout, loginTimeout))
	if len(each) == 1 {
		defer cancel()
		return h.login(ctx, each[0])
	}
	s := h.newDiscovery(each)
	conn, err := s.choose(ctx)
	h.tasks.start(func() {
		defer cancel()
		s.finish(conn != nil)
	})
	return conn, err
}

// verify checks that the hosts are one database, for a caller that gets its connections elsewhere. It does
// nothing if an earlier discovery has shown that.
func (h *hosts) verify(lifeCtx context.Context, config func() (*pgx.ConnConfig, error)) error {
	h.mu.Lock()
	verified := !h.chosenAt.IsZero() && !h.conflictSeen
	h.mu.Unlock()
	if verified {
		return nil
	}
	c, err := config()
	if err != nil {
		return err
	}
	conn, err := h.connect(lifeCtx, c)
	if err == nil {
		hangUp(conn)
	}
	return err
}

// discovery is one search for the primary. One goroutine at a time uses it.
type discovery struct {
	hosts *hosts
	// unprobed are the hosts that were not probed yet, or may be probed again.
	unprobed []*pgx.ConnConfig
	// probeAll is false if the first host was recently found to be the primary, and therefore gets a head start.
	probeAll bool
	// pending counts the probes in flight.
	pending int
	// grace is the extra time for the other hosts, once the primary is found.
	grace time.Duration
	// began is when the discovery began, and interval is the time between two probes of a host that answers.
	began    time.Time
	interval time.Duration
	results  chan probeResult
	primary  probeResult
	// failures maps each address to the error of its latest failed probe.
	failures map[string]error
	// conflict says why the hosts are not one database. None of them may be used then.
	conflict error
}

func (h *hosts) newDiscovery(each []*pgx.ConnConfig) *discovery {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &discovery{hosts: h, unprobed: each, probeAll: true, grace: laterGrace, results: make(chan probeResult, len(each))}
	s.failures = make(map[string]error)
	s.began, s.interval = time.Now(), reprobeInterval
	if h.demand.holders.Load() == 0 { // a lease may depend on finding a promoted standby at once
		s.interval += restAfter(h.searched)
	}
	switch i := slices.IndexFunc(each, func(c *pgx.ConnConfig) bool { return addressOf(c) == h.chosen }); {
	case h.conflictSeen:
		s.grace = each[0].ConnectTimeout
	case i < 0:
		s.grace = firstGrace
	case time.Since(h.chosenAt) < discoveryMaxAge:
		each[0], each[i] = each[i], each[0]
		s.probeAll = false
	}
	return s
}

// startProbes starts to probe the next n hosts.
func (s *discovery) startProbes(ctx context.Context, n int) {
	for _, config := range s.unprobed[:n] {
		go func() {
			begun := time.Now()
			v := s.hosts.probe(ctx, config)
			v.took = time.Since(begun)
			s.results <- v
		}()
	}
	s.unprobed = s.unprobed[n:]
	s.pending += n
}

// choose returns a connection to the primary, unless the hosts that answer in time are in conflict.
func (s *discovery) choose(ctx context.Context) (*pgx.Conn, error) {
	if !s.probeAll {
		s.startProbes(ctx, 1)
		s.collect(time.After(headStart))
		if s.primary.conn != nil && s.conflict == nil {
			return s.primary.conn, nil
		}
	}
	s.awaitPrimary(ctx)
	over := time.After(s.primary.took + s.grace)
	for s.pending > 0 && s.conflict == nil {
		inTime := s.collect(over)
		if !inTime {
			break
		}
	}
	s.record()
	switch {
	case s.conflict != nil:
		if s.primary.conn != nil {
			hangUp(s.primary.conn)
		}
		return nil, s.conflict
	case s.primary.conn == nil:
		return nil, s.failure()
	}
	return s.primary.conn, nil
}

// awaitPrimary probes the hosts until one takes writes, or no probe is left in flight. A silent host may be a primary
// that has failed, so the others are asked again meanwhile: one of them may have been promoted.
func (s *discovery) awaitPrimary(ctx context.Context) {
	again := time.NewTicker(s.interval)
	defer again.Stop()
	s.startProbes(ctx, len(s.unprobed))
	for s.pending > 0 && s.primary.conn == nil {
		if answered := s.collect(again.C); !answered {
			s.startProbes(ctx, len(s.unprobed))
		}
	}
}

// failure returns the failures of all hosts as one error.
func (s *discovery) failure() (err error) {
	for _, address := range slices.Sorted(maps.Keys(s.failures)) {
		if err == nil {
			err = s.failures[address]
		} else {
			err = fmt.Errorf("%w; %w", err, s.failures[address])
		}
	}
	return err
}

// finish collects the results of the slow hosts. If the connection that choose has returned is in use, a late
// conflict invalidates it.
func (s *discovery) finish(inUse bool) {
	for s.pending > 0 {
		s.collect(nil)
		if inUse && s.conflict != nil {
			inUse = false
			s.record()
		}
	}
}

// record stores the result for later discoveries. A conflict also invalidates the connections of earlier ones.
func (s *discovery) record() {
	h := s.hosts
	h.mu.Lock()
	switch {
	case s.conflict != nil:
		h.conflictSeen = true
	case s.primary.conn != nil:
		h.chosen = s.primary.address
		h.chosenAt = time.Now()
		h.conflictSeen = false
		h.searched = 0
	default:
		h.searched += time.Since(s.began)
	}
	h.mu.Unlock()
	if s.conflict != nil {
		h.invalidate()
	}
}

// collect waits for the next result of a probe, and records it. It returns false if over fires first.
func (s *discovery) collect(over <-chan time.Time) bool {
	var v probeResult
	select {
	case v = <-s.results:
		s.pending--
	case <-over:
		return false
	}
	if v.err != nil {
		s.failures[v.address] = v.err
		// Do not probe again after a timeout, which would prolong the discovery, or after a permanent error,
		// because repeating a wrong password may lock the account.
		if !errors.Is(v.err, context.DeadlineExceeded) && !errors.Is(classify(v.err), lockerr.ErrUnfit) {
			s.unprobed = append(s.unprobed, v.config)
		}
	}
	if other := s.hosts.recordSystem(v); other != "" {
		s.conflict = separateError(other, v.address, "are independent servers")
	}
	if v.conn != nil {
		s.addWritable(v)
	}
	return true
}

// addWritable records a host that takes writes. The first is the primary. A second is a conflict, unless
// it is the same server under another address.
func (s *discovery) addWritable(v probeResult) {
	if s.primary.conn == nil {
		s.primary = v
		return
	}
	hangUp(v.conn)
	if s.conflict == nil && v.Started != s.primary.Started {
		s.conflict = separateError(s.primary.address, v.address, "both accept writes")
	}
}

// recordSystem records the system identifier of v. It returns the address of a host with a different one, if there
// is any.
func (h *hosts) recordSystem(v probeResult) string {
	if v.System == "" {
		return ""
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.systems[v.address] = v.System
	for address, system := range h.systems {
		if system != v.System {
			return address
		}
	}
	return ""
}

func separateError(one, other, how string) error {
	return fmt.Errorf("%w: %s and %s %s, so a lock could have two holders; %s", errSeparate, min(one, other), max(one, other), how, nameOnePrimary)
}

// probe logs in to one host and reads its identity. It keeps the connection only if the host accepts writes.
func (h *hosts) probe(ctx context.Context, config *pgx.ConnConfig) probeResult {
	v := probeResult{config: config, address: addressOf(config)}
	config.ValidateConnect = nil // accept standbys too, because their identity is needed
	conn, err := h.login(ctx, config)
	if err != nil {
		v.err = err
		return v
	}
	rows, err := exchange(ctx, conn, fmt.Sprintf(identitySQL, systemSQL))
	if sqlState(err) == insufficientPrivilege {
		rows, err = exchange(ctx, conn, fmt.Sprintf(identitySQL, "NULL"))
	}
	if err == nil {
		err = json.Unmarshal(first(rows), &v.identity)
	}
	switch {
	case err != nil:
		v.err = fmt.Errorf("%s: %w", v.address, err)
	case !v.Writes:
		v.err = fmt.Errorf("%s: a standby, or read-only", v.address)
	default:
		v.conn = conn
		return v
	}
	hangUp(conn)
	return v
}
