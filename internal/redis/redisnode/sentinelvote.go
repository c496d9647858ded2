package redisnode

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/wait"
)

var (
	errUnknownMaster = errors.New("it knows no master of that name")
	errNoSentinel    = errors.New("it is not a sentinel")
	errNoTerm        = errors.New("it does not report the master's config-epoch")
	errNoID          = errors.New("it reports neither SENTINEL MYID nor a run_id, so only the less safe --best-effort can use it")
	errListedTwice   = errors.New("it is listed twice")
	errKeepsDropping = errors.New("it keeps closing the connection")
)

// sentinel is the client's connection to one sentinel.
type sentinel struct {
	conn       *reconn
	bestEffort bool
	// discovered is true if the URL does not list it.
	discovered bool
	// hidesPeers is true if it has refused SENTINEL SENTINELS. It logs each refusal, so it is asked again only
	// if the client lacks a majority.
	hidesPeers atomic.Bool
	aliases    aliasCache
	breaker    breaker
	// isUrgent is target.isUrgent of the master.
	isUrgent func() bool

	mu sync.Mutex // guards what follows
	// redials records the connections over which it was asked, and askedOver is the last of them.
	redials   wait.Redials
	askedOver *pipe
}

func newSentinel(t target) *sentinel {
	s := &sentinel{bestEffort: t.bestEffort, isUrgent: t.isUrgent}
	t.login.Sentinel = true
	t.DB = 0
	t.bestEffort = true // the login needs no INFO
	t.urgent = nil      // its dials need not overlap, because the other sentinels answer for one that is down
	s.conn = newConn(t)
	return s
}

func (s *sentinel) close() {
	_ = s.conn.Close() // it never fails
}

// vote is the answer of one sentinel.
type vote struct {
	protocol.Naming
	from *sentinel
	// id identifies the sentinel, which may have several addresses. It is empty if SENTINEL MYID is denied,
	// and the run_id if the sentinel is too old for that command.
	id string
	// peers are the other sentinels that a listed sentinel knows. It is nil if they were not reported.
	peers []sentinelPeer
	// peersHiddenFrom is the user, if the sentinel refuses to report its peers.
	peersHiddenFrom string
	// isAlias is true if it was asked at a further address of a listed name.
	isAlias bool
	// promotedAgo (best effort) is how long ago it learned of the failover to Master. It is 0 if it reports none.
	promotedAgo time.Duration
	// retryAt, unless zero, is the end of the back-off because of which it was not asked.
	retryAt time.Time
}

func (v vote) names(master masterTerm) bool {
	return v.Err == nil && masterTerm{v.Master, v.Term} == master
}

// voter is the sentinel's id, or else its address.
func (v vote) voter() string { return cmp.Or(v.id, v.Sentinel) }

// admit is breaker.admit, which also spares a sentinel that answers but keeps dropping its connections.
func (s *sentinel) admit(ctx context.Context) (retryAt time.Time, err error) {
	urgent := s.isUrgent()
	s.mu.Lock()
	next := s.redials.Next()
	s.mu.Unlock()
	if !urgent && time.Now().Before(next) && s.conn.openPipe() == nil {
		return next, errKeepsDropping
	}
	return s.breaker.admit(ctx, urgent)
}

// record is breaker.record, which also counts the connections.
func (s *sentinel) record(ctx context.Context, err error) {
	s.breaker.record(ctx, err)
	p := s.conn.lastPipe()
	s.mu.Lock()
	defer s.mu.Unlock()
	if p != nil && p != s.askedOver {
		s.askedOver = p
		s.redials.Record()
	}
}

func (s *sentinel) ask(ctx context.Context) vote {
	if retryAt, err := s.admit(ctx); err != nil {
		return vote{Naming: protocol.Naming{Sentinel: s.conn.target.Address, Err: err}, from: s, retryAt: retryAt}
	}
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout+s.conn.target.dialer.allowance())
	defer cancel()
	name := s.conn.target.Master
	commands := [][]string{{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name}, {"SENTINEL", "MYID"}, {"SENTINEL", "MASTER", name}}
	hidesPeers := s.hidesPeers.Load()
	wantsPeers := !s.bestEffort && !s.discovered && !hidesPeers
	if wantsPeers {
		commands = append(commands, []string{"SENTINEL", "SENTINELS", name})
	}
	replies, errs := s.conn.doAll(ctx, "", commands...)
	if errors.Is(errs[0], errDropped) {
		replies, errs = s.conn.doAll(ctx, "", commands...)
	}
	s.record(ctx, errs[0])
	v := vote{Naming: protocol.Naming{Sentinel: s.conn.target.Address, Err: errs[0]}, from: s}
	isOld := !s.bestEffort && rediserr.IsPermanent(errs[1]) && v.Err == nil && !rediserr.IsDenied(errs[1].Error())
	if isOld { // all commands are repeated, because a new connection might reach another sentinel
		replies, errs = s.conn.doAll(ctx, "", append(commands, []string{"INFO", "server"})...)
		info, _ := replies[len(commands)].(string)
		v.id, v.Err = infoFields(info)["run_id"], errs[0]
	}
	myID, _ := replies[1].(string)
	v.id = cmp.Or(myID, v.id)
	if wantsPeers && v.Err == nil {
		v.peers = decodePeers(replies[3])
		hidesPeers = errs[3] != nil && rediserr.IsCommandUnavailable(errs[3])
		s.hidesPeers.Store(hidesPeers)
	}
	if hidesPeers {
		v.peersHiddenFrom = s.conn.user()
	}
	address, malformed := resp.StringsN(replies[0], 2)
	details := resp.Pairs(replies[2])
	v.Others, _ = strconv.Atoi(details["num-other-sentinels"])
	if !s.bestEffort {
		v.Term = details["config-epoch"]
	}
	switch {
	case v.Err != nil && rediserr.IsUnknownCommand(v.Err):
		v.Err = errNoSentinel
	case v.Err != nil:
		v.Err = s.adviseGrant(v.Err, commands, errs)
	case replies[0] == nil:
		v.Err = errUnknownMaster
	case malformed != nil:
		v.Err = malformed
	case v.Term == "" && !s.bestEffort:
		v.Err = s.adviseGrant(cmp.Or(errs[2], errNoTerm), commands, errs)
	case isOld && v.id == "": // it could be counted once for each of its addresses
		v.Err = errNoID
	default:
		v.Master = net.JoinHostPort(address[0], address[1])
		if s.bestEffort {
			v.promotedAgo = s.promotedAgo(ctx, v.Master, details)
		}
	}
	return v
}

// adviseGrant adds a remedy to err if that is about a permission. errs are the errors of the commands.
func (s *sentinel) adviseGrant(err error, commands [][]string, errs []error) error {
	if !rediserr.LacksPermission(err.Error()) {
		return err
	}
	var rules []string
	for i, command := range commands {
		if errs[i] != nil && rediserr.LacksPermission(errs[i].Error()) {
			rules = append(rules, protocol.CommandRule("SENTINEL "+command[1]))
		}
	}
	if s.bestEffort { // it is sent only after a failover, which is too late to find out
		rules = append(rules, "+sentinel|replicas")
	} else if s.hidesPeers.Load() && !slices.Contains(rules, peersRule) {
		rules = append(rules, peersRule)
	}
	return &remedyError{remedy: protocol.Grant("sentinel", s.conn.user(), rules...), err: err}
}

// peersRule lets a user ask a sentinel for its peers.
const peersRule = "+sentinel|sentinels"

// sentinelPeer is what one sentinel says of another.
type sentinelPeer struct {
	id, address string
	// reachable is true if the sentinel would hear from this peer of a failover.
	reachable bool
}

// Sentinels ping each other every second, and publish a hello every two. One of each may be missed.
const (
	maxPongAgeMillis  = 2500
	maxHelloAgeMillis = 5000
)

// decodePeers reads the reply to SENTINEL SENTINELS.
func decodePeers(reply any) []sentinelPeer {
	list, _ := reply.([]any)
	peers := make([]sentinelPeer, len(list))
	for i, each := range list {
		fields := resp.Pairs(each)
		pingAge, _ := strconv.ParseInt(fields["last-ping-sent"], 10, 64) // 0 once it is answered
		pongAge, _ := strconv.ParseInt(fields["last-ok-ping-reply"], 10, 64)
		helloAge, _ := strconv.ParseInt(fields["last-hello-message"], 10, 64)
		// A sentinel that has just started counts all three ages from its start, as if each peer had just answered.
		neverAnswered := pingAge > 0 && pongAge <= pingAge+1
		down := strings.Contains(fields["flags"], "s_down")
		connected := !down && !neverAnswered && !strings.Contains(fields["flags"], "disconnected")
		peers[i] = sentinelPeer{
			id:        fields["runid"],
			address:   net.JoinHostPort(fields["ip"], fields["port"]),
			reachable: connected && pongAge < maxPongAgeMillis && helloAge < maxHelloAgeMillis,
		}
	}
	return peers
}
