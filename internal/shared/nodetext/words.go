package nodetext

import (
	"fmt"
	"strings"
	"time"
)

// Words chooses between two vocabularies. Several Redis servers are nodes, which vote and form a quorum. A
// single server is simply ready, paused or unavailable. A message that is equally clear in both cases needs
// no entry here. The zero value has the words for several nodes.
type Words struct{ oneServer bool }

// For returns the words for a Locker with this many nodes. A master behind Sentinel is one node, and a Cluster is three.
func For(nodes int) Words { return Words{oneServer: nodes == 1} }

// OneServer reports whether these are the words for a single server.
func (w Words) OneServer() bool { return w.oneServer }

func (w Words) choose(several, one string) string {
	if w.oneServer {
		return one
	}
	return several
}

// Node is the noun for a node.
func (w Words) Node() string { return w.choose("node", "server") }

// ReplaceNone says that the servers do not take over the locks of other servers.
func (w Words) ReplaceNone() string {
	return w.choose("these servers replace no others", "this server replaces no other")
}

// Have is the verb "have" for all servers.
func (w Words) Have() string { return w.choose("have", "has") }

// Nodes is the heading of a list of all nodes.
func (w Words) Nodes() string { return w.choose("Nodes", "Server") }

// Ready says that a node grants locks.
func (w Words) Ready() string { return w.choose("votes", "ready") }

// NotReady is the opposite of Ready.
func (w Words) NotReady() string { return w.choose("does not vote", "not usable") }

// WaitOver says that the time of a node's quarantine has passed, but no client has ended it yet.
func (w Words) WaitOver() string {
	return w.choose("votes with the next lock", "the waiting time is over")
}

// Paused says that a node's quarantine lasts for left.
func (w Words) Paused(left time.Duration) string {
	return w.choose("votes in "+exactPause(left), w.LocksPaused(left))
}

// LocksPaused says that no lock can be acquired for left.
func (w Words) LocksPaused(left time.Duration) string {
	return "locks are paused for " + w.choose(exactPause(left), Pause(left))
}

// Forgotten says that a lease is lost because the nodes lack it.
func (w Words) Forgotten() string {
	return w.choose("too many nodes no longer have the lease", "the server no longer has the lease")
}

// Unavailable is the text of ErrNoQuorum, which has to fit every store.
const Unavailable = "unavailable"

// NoQuorum says what ErrNoQuorum means on Redis.
func (w Words) NoQuorum() string { return w.choose("no quorum", "Redis is "+Unavailable) }

// NoQuorumReason replaces Unavailable at the start of an error's text with more precise words. need is the number of
// votes that the operation needed. It is 1 only for a single server, and 0 if the kind of store is not known.
func NoQuorumReason(need int, text string) string {
	rest, ok := strings.CutPrefix(text, Unavailable)
	switch {
	case !ok:
		return text
	case need == 0:
		return "store " + text
	}
	return For(need).NoQuorum() + rest
}

// Check returns the label of one of doctor's checks in text for people. JSON keeps the name itself.
func (w Words) Check(name string) string {
	switch name {
	case "declared":
		return "set-up"
	case "reachable":
		return w.choose(name, "connection")
	case "nodes":
		return w.choose(name, "servers")
	}
	return name
}

// longPause is the length from which a pause is no longer given in seconds alone.
const longPause = 2 * time.Minute

// Pause formats the length of a pause, such as "37 s", "15m6s" or "1h30m". It never returns "0 s", which would suggest that the
// pause is over.
func Pause(d time.Duration) string {
	switch {
	case d < longPause:
		return fmt.Sprintf("%.0f s", max(d.Seconds(), 1))
	case d < time.Hour:
		return d.Round(time.Second).String()
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

// exactPause is Pause, but gives a short pause to a tenth of a second.
func exactPause(d time.Duration) string {
	if d < longPause {
		return d.Round(100 * time.Millisecond).String()
	}
	return Pause(d)
}
