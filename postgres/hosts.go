package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/backend"
)

const (
	// loginLimit bounds the making of a connection, where the configuration allows no more.
	loginLimit = 10 * time.Second
	// surveyLasts is for how long the other hosts are left alone if the chosen one answers within headStart.
	surveyLasts = time.Minute
	headStart   = 200 * time.Millisecond
	// A survey that has found the primary waits for the other hosts for as long again as that took, and
	// for a grace. Later surveys hurry: they know the hosts, and leases wait for them after a failover.
	firstGrace, laterGrace = 500 * time.Millisecond, 50 * time.Millisecond
)

var errSeparate = &backend.UnfitError{Reason: backend.UnfitSeveralServers, Text: "the hosts are not one database"}

// identity tells servers apart. A primary and its standbys have the same System, which is empty if
// the user may not know it. One server under two addresses has the same Started, too.
type identity struct {
	System, Started string
	Writes          bool
}

const (
	identitySQL = begin + `SELECT json_build_object('started', extract(epoch FROM pg_postmaster_start_time())::text,
  'writes', NOT current_setting('transaction_read_only')::boolean, 'system', %s)`
	systemSQL = "(SELECT system_identifier::text FROM pg_control_system())"
)

// hosts finds the one primary among the hosts of a configuration.
type hosts struct {
	// distrust ends the use of all connections, when a second server is found.
	distrust func()
	tasks    *tasks

	mu sync.Mutex // guards what follows
	// systems has the identity.System that each address has told last.
	systems map[string]string
	// chosen is the address of the primary, as the survey at surveyed has found it.
	chosen   string
	surveyed time.Time
	// doubted tells that the last survey has found a second server. The next waits for all hosts.
	doubted bool
}

// visit is what a login at one host has found.
type visit struct {
	address string
	identity
	conn *pgx.Conn // nil unless the host takes writes
	err  error
}

// split returns a configuration for each address in config, in their order.
func split(config *pgx.ConnConfig) (each []*pgx.ConnConfig) {
	main := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	for _, f := range append([]*pgconn.FallbackConfig{main}, config.Fallbacks...) {
		i := slices.IndexFunc(each, func(c *pgx.ConnConfig) bool { return c.Host == f.Host && c.Port == f.Port })
		if i >= 0 { // the same host with other TLS
			each[i].Fallbacks = append(each[i].Fallbacks, f)
			continue
		}
		c := config.Copy()
		c.Host, c.Port, c.TLSConfig, c.Fallbacks = f.Host, f.Port, f.TLSConfig, nil
		each = append(each, c)
	}
	return each
}

func addressOf(c *pgx.ConnConfig) string { return net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))) }

// connect returns a connection to the host that takes writes. It fails with ErrUnfit if the hosts
// are not one database. Hosts that are late are still heard after it has returned, until life ends.
func (h *hosts) connect(life context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(life, max(config.ConnectTimeout, loginLimit))
	each := split(config)
	if len(each) == 1 {
		defer cancel()
		return pgx.ConnectConfig(ctx, config)
	}
	s := h.newSurvey(each)
	conn, err := s.choose(ctx)
	h.tasks.start(func() {
		defer cancel()
		s.finish(conn != nil)
	})
	return conn, err
}

// vet is connect for one who has connections from elsewhere, and needs only the verdict.
func (h *hosts) vet(life context.Context, config func() (*pgx.ConnConfig, error)) error {
	h.mu.Lock()
	vetted := !h.surveyed.IsZero() && !h.doubted
	h.mu.Unlock()
	if vetted {
		return nil
	}
	c, err := config()
	if err != nil {
		return err
	}
	conn, err := h.connect(life, c)
	if err == nil {
		hangUp(conn)
	}
	return err
}

// survey is one search for the primary. One goroutine at a time uses it.
type survey struct {
	hosts *hosts
	// unasked are the hosts that were not visited yet. The first has a head start if there is no need
	// to ask all. pending counts the visits under way.
	unasked []*pgx.ConnConfig
	askAll  bool
	pending int
	grace   time.Duration
	visits  chan visit
	primary visit
	// failure says why hosts were of no use, and conflict why all are of none.
	failure, conflict error
}

func (h *hosts) newSurvey(each []*pgx.ConnConfig) *survey {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &survey{hosts: h, unasked: each, askAll: true, grace: laterGrace, visits: make(chan visit, len(each))}
	switch i := slices.IndexFunc(each, func(c *pgx.ConnConfig) bool { return addressOf(c) == h.chosen }); {
	case h.doubted:
		s.grace = each[0].ConnectTimeout
	case i < 0:
		s.grace = firstGrace
	case time.Since(h.surveyed) < surveyLasts:
		each[0], each[i] = each[i], each[0]
		s.askAll = false
	}
	return s
}

func (s *survey) ask(ctx context.Context, n int) {
	for _, config := range s.unasked[:n] {
		go func() { s.visits <- look(ctx, config) }()
	}
	s.unasked, s.pending = s.unasked[n:], s.pending+n
}

func (s *survey) choose(ctx context.Context) (*pgx.Conn, error) {
	begun := time.Now()
	if !s.askAll {
		s.ask(ctx, 1)
		s.hear(time.After(headStart))
		if s.primary.conn != nil && s.conflict == nil {
			return s.primary.conn, nil
		}
		begun = time.Now()
	}
	s.ask(ctx, len(s.unasked))
	for s.pending > 0 && s.primary.conn == nil {
		s.hear(nil)
	}
	over := time.After(time.Since(begun) + s.grace)
	for inTime := true; inTime && s.pending > 0 && s.conflict == nil; {
		inTime = s.hear(over)
	}
	s.record()
	switch {
	case s.conflict != nil:
		if s.primary.conn != nil {
			hangUp(s.primary.conn)
		}
		return nil, s.conflict
	case s.primary.conn == nil:
		return nil, s.failure
	}
	return s.primary.conn, nil
}

// finish hears the hosts that were late.
func (s *survey) finish(inUse bool) {
	for s.pending > 0 {
		s.hear(nil)
		if inUse && s.conflict != nil {
			inUse = false
			s.record()
		}
	}
}

// record passes the verdict on to later surveys, and to the connections of earlier ones.
func (s *survey) record() {
	h := s.hosts
	h.mu.Lock()
	switch {
	case s.conflict != nil:
		h.doubted = true
	case s.primary.conn != nil:
		h.chosen, h.surveyed, h.doubted = s.primary.address, time.Now(), false
	}
	h.mu.Unlock()
	if s.conflict != nil {
		h.distrust()
	}
}

// hear takes in the next visit, and reports whether that came before over.
func (s *survey) hear(over <-chan time.Time) bool {
	var v visit
	select {
	case v = <-s.visits:
		s.pending--
	case <-over:
		return false
	}
	if s.failure == nil {
		s.failure = v.err
	} else if v.err != nil {
		s.failure = fmt.Errorf("%w; %w", s.failure, v.err)
	}
	if other := s.hosts.stranger(v); other != "" {
		s.conflict = separate(other, v.address, "are independent servers")
	}
	switch {
	case v.conn == nil:
	case s.primary.conn == nil:
		s.primary = v
	default:
		hangUp(v.conn)
		if s.conflict == nil && v.Started != s.primary.Started {
			s.conflict = separate(s.primary.address, v.address, "both take writes")
		}
	}
	return true
}

// stranger notes the system of v, and returns the address of a host with another, if there is one.
func (h *hosts) stranger(v visit) string {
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

func separate(one, other, how string) error {
	return fmt.Errorf("%w: %s and %s %s, so a lock could have two holders; name only one primary and its standbys",
		errSeparate, min(one, other), max(one, other), how)
}

// look logs in at one host, and keeps the connection if that takes writes.
func look(ctx context.Context, config *pgx.ConnConfig) visit {
	v := visit{address: addressOf(config)}
	config.ValidateConnect = nil // a standby, too, must tell who it is
	conn, err := pgx.ConnectConfig(ctx, config)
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
		v.err = fmt.Errorf("%s is a standby, or read-only", v.address)
	default:
		v.conn = conn
		return v
	}
	hangUp(conn)
	return v
}
