package redisnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/shared/lists"
)

// probeClientID names the channel that probes use. No real client has this ID.
const probeClientID = ""

// probe is a command that locks need, with arguments that change nothing.
type probe struct {
	words []string
	// option, unless empty, is what older servers lack although they have the command.
	option string
}

func probeOf(words ...string) probe { return probe{words: words} }

func (p probe) needing(option string) probe { return probe{p.words, option} }

func (p probe) command() string { return p.words[0] }

func (p probe) String() string { return strings.TrimSpace(p.command() + " " + p.option) }

// plainProbes are the commands that are also sent outside of scripts.
func plainProbes(k protocol.Keyspace) []probe {
	key := k.Nothing()
	return []probe{
		probeOf("SET", key, "", "XX", "PXAT", "1").needing("PXAT"),
		probeOf("DEL", key),
		probeOf("EXISTS", key),
		probeOf("GET", key),
		probeOf("GETRANGE", key, "0", "0"),
		probeOf("TIME"),
		probeOf("ZADD", key, "XX", "GT", "0", "").needing("GT"),
		probeOf("ZSCORE", key, ""),
	}
}

// lockProbes are the commands that scripts need. No script declares their key, so they also show
// whether the server allows that.
func lockProbes(k protocol.Keyspace) []probe {
	key := k.Nothing()
	probes := append(plainProbes(k),
		probeOf("HDEL", key, ""),
		probeOf("HMGET", key, ""),
		probeOf("PEXPIRE", key, "1"),
		probeOf("PTTL", key),
		probeOf("ZCARD", key),
		probeOf("ZCOUNT", key, "0", "0"),
		probeOf("ZRANGE", key, "0", "0"),
		probeOf("ZRANGEBYSCORE", key, "0", "0"),
		probeOf("ZRANK", key, ""),
		probeOf("ZREM", key, ""),
	)
	slices.SortFunc(probes, func(a, b probe) int { return strings.Compare(a.command(), b.command()) }) // as messages list them
	return append(probes, probeOf("PUBLISH", k.Channel(probeClientID), ""))
}

// hsetProbe has a wrong number of arguments, because HSET has no harmless form. The server checks
// permissions before it rejects the arguments.
func hsetProbe(k protocol.Keyspace) probe {
	return probeOf("HSET", k.Nothing(), "a field", "a value", "a field without")
}

func wordsOf(probes []probe) [][]string {
	return lists.Map(probes, func(p probe) []string { return slices.Clone(p.words) })
}

// tryListening subscribes for a moment. It cannot be an ordinary probe, because a connection that has
// subscribed accepts no other commands.
func (n *Node) tryListening(ctx context.Context, k protocol.Keyspace) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return n.conn.Listen(ctx, k.Channel(probeClientID), cancel, func(string) {})
}

// commandCheck finds out whether the server has all commands that locks need, and whether the user may
// run them. With only some of them, a lock might be granted but never renewed. The zero value checks
// nothing.
type commandCheck struct {
	node *Node
	keys protocol.Keyspace
	// bestEffort makes SUBSCRIBE optional, and TIME in scripts.
	bestEffort bool
	// checksWrites is set by addWriteProbe.
	checksWrites bool
	// inScript are run by state.lua.
	inScript []probe
	// plain are sent after that script. doWithProbes stores their outcomes, and how long all replies took.
	plain         []probe
	plainReplies  []any
	plainFailures []string
	took          time.Duration
	// listen tries SUBSCRIBE at its first call, and listened delivers the outcome. Both are nil if that is not tried.
	listen   func()
	listened chan error
}

// subscribeTimeout is how long a hello waits for SUBSCRIBE after its other replies. The node loses its
// vote only if it refuses within this time. A later refusal is noticed when a waiter subscribes.
const subscribeTimeout = 100 * time.Millisecond

// beginCommandCheck leaves out the expensive probes once a check has passed. SUBSCRIBE costs a
// connection, HSET shows up in the server's error statistics, and some services bill each command.
func (n *Node) beginCommandCheck(ctx context.Context, k protocol.Keyspace, bestEffort bool) *commandCheck {
	c := &commandCheck{node: n, keys: k, bestEffort: bestEffort, inScript: lockProbes(k)}
	probed := n.probed.Load()
	if n.proxy() == noProxy && (!probed || n.needsPlainWrite()) {
		c.plain = plainProbes(k)
	}
	if probed {
		return c
	}
	c.inScript = append(c.inScript, hsetProbe(k))
	c.listened = make(chan error, 1)
	c.listen = sync.OnceFunc(func() { go func() { c.listened <- n.tryListening(ctx, k) }() })
	if !n.helloFailed.Load() { // otherwise it waits for the other replies, so that an outage costs no second connection
		c.listen()
	}
	return c
}

// addWriteProbe adds a command that needs memory. It goes first, because Redis no longer checks its memory
// limit once a script has run any write command.
func (c *commandCheck) addWriteProbe() {
	c.checksWrites = true
	c.inScript = slices.Insert(c.inScript, 0, probeOf("SET", c.keys.Nothing(), "", "XX"))
	if len(c.plain) == 0 && !c.bestEffort && c.node.needsPlainWrite() { // behind a proxy
		c.plain = []probe{probeOf("DEL", c.keys.Nothing())}
	}
}

// doWithProbes is Node.doAll, but sends the plain probes along.
func (c *commandCheck) doWithProbes(ctx context.Context, n *Node, k protocol.Keyspace, commands ...[]string) ([]any, []error) {
	own, began := len(commands), time.Now()
	replies, errs := n.conn.doAll(ctx, k.Guard(), append(commands, wordsOf(c.plain)...)...)
	c.took = time.Since(began)
	c.plainReplies = replies[own:]
	c.plainFailures = make([]string, len(c.plain))
	for i, err := range errs[own:] {
		if err != nil {
			c.plainFailures[i] = err.Error()
		}
	}
	return replies[:own], errs[:own]
}

// outcomeOf returns the outcome of the named probe, or the zero value if it is not among probes.
func outcomeOf[T any](name string, probes []probe, outcomes []T) (outcome T) {
	for i := range outcomes {
		if probes[i].String() == name {
			return outcomes[i]
		}
	}
	return outcome
}

// withoutOldOptions leaves out the failures by which Redis 5 and 6.0 refuse both options of a frame. Garnet
// lacks only PXAT, and must stay refused because its scripts are not atomic.
func withoutOldOptions(probes []probe, failures []string) []string {
	pxat, gt := outcomeOf("SET PXAT", probes, failures), outcomeOf("ZADD GT", probes, failures)
	// Redis 4 refuses every write after TIME, and a later probe reports that.
	isOld := rediserr.IsUnknownOption(pxat) && (rediserr.IsUnknownOption(gt) || strings.Contains(gt, "non deterministic"))
	left := slices.Clone(failures)
	for i := range left {
		if isOld && probes[i].option != "" {
			left[i] = ""
		}
	}
	return left
}

// plainCommandsWork reports whether the plain probes were sent, and have all succeeded.
func (c *commandCheck) plainCommandsWork() bool {
	return len(c.plain) > 0 && strings.Join(withoutOldOptions(c.plain, c.plainFailures), "") == ""
}

// roleOf recognises a replica by the error texts of the probes, which it refuses as writes.
func roleOf(failures []string) string {
	if strings.Contains(strings.Join(failures, " "), "READONLY ") {
		return "slave"
	}
	return "master"
}

// writeRefusal returns the code with which a master has refused the probes as writes, or "". A lack of
// memory counts only after addWriteProbe, because a full server still renews leases.
func (c *commandCheck) writeRefusal(failures []string) string {
	codes := []string{"NOREPLICAS", "MISCONF"}
	if c.checksWrites {
		codes = append(codes, "OOM")
	}
	all := strings.Join(slices.Concat(failures, c.plainFailures), " ")
	for _, code := range codes {
		if strings.Contains(all, code+" ") {
			return code
		}
	}
	return ""
}

// result takes the error text of each probe of the script, and returns why the user cannot lock.
func (c *commandCheck) result(ctx context.Context, failures []string) error {
	if c.node == nil {
		return nil
	}
	var found, forChecks failedProbes // best effort does not need the commands in forChecks
	for i, text := range withoutOldOptions(c.plain, c.plainFailures) {
		found.add(c.plain[i], "", text)
	}
	hasPXAT := !rediserr.IsUnknownOption(outcomeOf("SET PXAT", c.inScript, failures))
	for i, text := range withoutOldOptions(c.inScript, failures) {
		if p := c.inScript[i]; p.command() == "TIME" && hasPXAT && strings.Contains(text, "not allowed from script") {
			forChecks.add(p, " in scripts", text) // clock.lua has a substitute
		} else {
			found.add(p, " in scripts", text)
		}
	}
	if refusal := c.awaitListening(); refusal != nil {
		forChecks.add(probeOf("SUBSCRIBE"), "", refusal.Error())
	}
	err := c.errorFor(found, forChecks)
	if err == nil {
		err = c.node.checkNotSharded(ctx, c.keys)
	}
	if c.listened != nil {
		conclusive := len(c.plain) == 0 || c.plainCommandsWork()
		c.node.probed.Store(err == nil && conclusive)
		c.node.hasPassed.CompareAndSwap(false, err == nil)
	}
	return err
}

// errorFor turns the failed probes into an error. A server that has passed them before does not lose a
// command, so an unknown error then counts as an outage, and waiters keep waiting.
func (c *commandCheck) errorFor(found, forChecks failedProbes) error {
	if len(found.missing) > 0 && len(found.denied) == 0 && c.node.hasPassed.Load() {
		return outageError(fmt.Errorf("%s: %s", found.missing[0], found.firstError))
	}
	if len(found.denied) > 0 && !c.bestEffort {
		found.denied = append(found.denied, forChecks.denied...)
	}
	if err := found.err(); err != nil || c.bestEffort || forChecks.err() == nil {
		return err
	}
	return withBestEffortAdvice(forChecks.err())
}

// awaitListening waits for the outcome of SUBSCRIBE. If the server has refused it before, the wait lasts
// as long as the hello may, so that a slow refusal is not mistaken for a restored permission.
func (c *commandCheck) awaitListening() (refusal error) {
	if c.node.proxy() != noProxy {
		return errNoSubscribe
	} else if c.listened == nil {
		return nil
	}
	c.listen()
	var timeout <-chan time.Time
	if !c.node.subscribeWasRefused.Load() {
		timeout = time.After(subscribeTimeout)
	}
	select {
	case err := <-c.listened:
		if c.node.noteSubscribeError(err) {
			return err
		}
	case <-timeout:
	}
	return nil
}

// failedProbes collects the probes that have failed for a permanent reason.
type failedProbes struct {
	denied, missing []string
	// firstError is the server's error for missing[0].
	firstError string
}

// add classifies the error text of a probe. An unknown error counts as a missing command.
func (s *failedProbes) add(p probe, where, text string) {
	switch {
	case text == "":
	case rediserr.IsDenied(text) || strings.Contains(text, "can't publish"): // a denied channel, up to Redis 7.0
		if !slices.Contains(s.denied, p.command()) {
			s.denied = append(s.denied, p.command())
		}
	case rediserr.IsTemporary(text), slices.Contains(s.missing, p.String()):
	case p.command() == "HSET" && rediserr.IsWrongArity(text):
	default:
		s.missing = append(s.missing, p.String()+where)
		if s.firstError == "" {
			s.firstError = text
		}
	}
}

func (s *failedProbes) err() error {
	const mostShown = 4
	switch {
	case len(s.denied) > 0:
		return fmt.Errorf("NOPERM user may not run %s on the keys and channels of the namespace", strings.Join(s.denied, ", "))
	case len(s.missing) > mostShown:
		return unsupportedError(strings.Join(s.missing[:mostShown], ", ")+" and more", errors.New(s.firstError))
	case len(s.missing) > 0:
		return unsupportedError(strings.Join(s.missing, ", "), errors.New(s.firstError))
	}
	return nil
}
