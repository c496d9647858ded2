package redisnode

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/lists"
)

// clusterView is what one server has reported about its cluster. It is immutable.
type clusterView struct {
	address string
	runID   string // empty in best-effort mode
	// nodeIDs has the ids of the masters and their replicas. It is nil if the server does not report them,
	// and empty if the server has not joined a cluster yet.
	nodeIDs map[string]bool
	// locations says where each of the URL's slots is served.
	locations map[int]slotLocation
}

// slotLocation is a server's reply to a command with a key in one slot.
type slotLocation struct {
	refusal  resp.Error // empty if there was none
	movedTo  string     // empty unless the refusal names the master
	masterID string     // the master's node id, if the server reports it
}

// here reports whether the server is the slot's master. One whose slot is being moved out says ASK.
// That is never followed: the node has an outage until the move is over.
func (p slotLocation) here() bool {
	return p.refusal == "" || strings.HasPrefix(string(p.refusal), "ASK ")
}

// visit connects to a server, and reads its view.
func (c *cluster) visit(ctx context.Context, address string) (*connection, *clusterView, error) {
	breaker := c.breakerOf(address)
	if retryAt, err := breaker.admit(ctx, c.target.isUrgent()); err != nil {
		return nil, nil, postponed(err, retryAt)
	}
	conn, err := connectNamed(ctx, c.target, address)
	if err != nil {
		breaker.record(ctx, err)
		return nil, nil, err
	}
	view, err := c.readView(ctx, conn)
	if err != nil && isAnswer(err) { // the member works, and may soon be ready
		breaker.record(ctx, nil)
	} else {
		breaker.record(ctx, err)
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, view, nil
}

// readView also sends commands with keys in two slots, which only a cluster refuses. Without this check,
// independent servers would each be mistaken for the master, and each would grant locks. A proxy in
// front of shards may accept such keys in EXISTS, but not in a script.
func (c *cluster) readView(ctx context.Context, conn *connection) (*clusterView, error) {
	keys := c.unusedKeys()
	commands := lists.Map(keys, func(key string) []string { return []string{"EXISTS", key} })
	commands = append(commands, []string{"CLUSTER", "SLOTS"}, []string{"EXISTS", keys[0], keys[1]}, []string{"EVALSHA", anySHA, "2", keys[0], keys[1]})
	replies, err := conn.roundTrip(ctx, commands...)
	if err != nil {
		return nil, err
	}
	sharded := rediserr.IsSharded(fmt.Sprint(replies[len(keys)+1:]))
	view := &clusterView{address: conn.address, runID: conn.runID, nodeIDs: decodeNodeIDs(replies[len(keys)]), locations: make(map[int]slotLocation)}
	for i, number := range c.target.Slots {
		refusal, refused := replies[i].(resp.Error)
		master, _ := movedTo(refusal, conn.address)
		location := slotLocation{refusal, master, decodeMasterID(replies[len(keys)], int64(number))}
		switch {
		case refused && rediserr.IsUnknownCommand(refusal):
			return nil, wrongModeError("sentinel", conn.address+" does not support key commands: if it is a sentinel, its URL begins with "+redisurl.Scheme(redisurl.Sentinel, c.target.TLS != nil))
		case !location.here() && !refusal.WrongServer():
			return nil, refusal
		case !refused && !sharded:
			return nil, wrongModeError("standalone", conn.address+" is not a member of a cluster, "+c.target.advice(redisurl.Server, c.target.Suggest(redisurl.Server, conn.address)))
		}
		view.locations[number] = location
	}
	return view, nil
}

// unusedKeys returns a key of each slot.
func (c *cluster) unusedKeys() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return lists.Map(c.tags, func(tag string) string { return protocol.Keyspace{Namespace: c.namespace, Tag: tag}.Nothing() })
}

// decodeNodeIDs reads the reply to CLUSTER SLOTS. A range is its first and last slot, and then the
// host, port and id of each of its servers.
func decodeNodeIDs(reply any) map[string]bool {
	ranges, ok := reply.([]any)
	ids := make(map[string]bool)
	for _, each := range ranges {
		fields, _ := each.([]any)
		for _, field := range fields {
			if server, _ := field.([]any); len(server) >= 3 {
				id, _ := server[2].(string)
				ids[id] = true
			}
		}
	}
	delete(ids, "")
	if !ok || len(ranges) > 0 && len(ids) == 0 {
		return nil
	}
	return ids
}

// decodeMasterID finds the id of a slot's master, which is the first server of its range, in the same reply.
func decodeMasterID(reply any, slot int64) (id string) {
	ranges, _ := reply.([]any)
	for _, each := range ranges {
		if fields, _ := each.([]any); len(fields) >= 3 {
			first, _ := fields[0].(int64)
			last, _ := fields[1].(int64)
			if master, _ := fields[2].([]any); len(master) >= 3 && first <= slot && slot <= last {
				id, _ = master[2].(string)
			}
		}
	}
	return id
}

// withAllMembers returns v with the ids of the members that have no slots, if the server tells them.
// CLUSTER SLOTS leaves out a new replica, and after its promotion the failed master. In a cluster of
// one shard the views from before and after the failover then have no id in common.
func (v *clusterView) withAllMembers(ctx context.Context, conn *connection) *clusterView {
	replies, err := conn.roundTrip(ctx, []string{"CLUSTER", "NODES"})
	if err != nil {
		return v
	}
	whole := *v
	whole.nodeIDs = maps.Clone(v.nodeIDs)
	members, _ := replies[0].(string)
	for line := range strings.Lines(members) {
		if id, _, found := strings.Cut(line, " "); found {
			whole.nodeIDs[id] = true
		}
	}
	return &whole
}

// movedTo parses "MOVED <slot> <host>:<port>". An empty host means the host of the member that replied,
// and "?" means that the member does not know the host.
func movedTo(refusal resp.Error, from string) (address string, ok bool) {
	words := strings.Fields(string(refusal))
	if len(words) != 3 || words[0] != "MOVED" {
		return "", false
	}
	colon := strings.LastIndexByte(words[2], ':')
	if colon < 0 || words[2][:colon] == "?" {
		return "", false
	}
	sameHost, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(strings.Trim(words[2][:colon], "[]"), sameHost), words[2][colon+1:]), true
}

// sameCluster reports whether both views describe the same cluster. Node ids prove that, because they
// are random and survive restarts and address changes. Without ids, the views must come from the same
// process or share a redirect.
func (v *clusterView) sameCluster(other *clusterView) bool {
	if v.nodeIDs != nil && other.nodeIDs != nil {
		for id := range v.nodeIDs {
			if other.nodeIDs[id] {
				return true
			}
		}
		return false
	}
	for number, location := range v.locations {
		if location.movedTo != "" && location.movedTo == other.locations[number].movedTo {
			return true
		}
	}
	return v.runID != "" && v.runID == other.runID
}

// describes reports whether other serves exactly the slots that v redirects to it, and v serves the
// rest. The masters of a cluster with one or two shards share no redirect, so without node ids this is
// the best evidence available.
func (v *clusterView) describes(other *clusterView) bool {
	for number, location := range v.locations {
		theirs := other.locations[number]
		sentThere := location.movedTo == other.address && theirs.here()
		sentBack := location.here() && theirs.movedTo != ""
		if !sentThere && !sentBack {
			return false
		}
	}
	return true
}

// masterOf returns the address of a slot's master, or is empty.
func (v *clusterView) masterOf(slot int) string {
	if v.locations[slot].here() {
		return v.address
	}
	return v.locations[slot].movedTo
}

// isSpread reports whether each slot has a master of its own. Any two members then share a redirect.
func (v *clusterView) isSpread() bool {
	masters := make(map[string]bool)
	for number := range v.locations {
		masters[v.masterOf(number)] = true
	}
	return len(masters) == len(v.locations) && !masters[""]
}

// isBlank reports whether the server has joined no cluster yet.
func (v *clusterView) isBlank() bool { return v.nodeIDs != nil && len(v.nodeIDs) == 0 }
