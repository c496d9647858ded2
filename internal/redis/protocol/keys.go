package protocol

import (
	"hash/fnv"
	"strings"
)

// Keyspace says which keys a lock occupies on a node. Every key and channel is
// built here, or from what is built here by the scripts.
//
// All stored numbers are below 2^53, so that they are exact in Lua and in sorted sets. A lock named n
// has these keys after the prefix, except that with Plain the lease is stored under n itself:
//
//	{n}              expiring string: the lease, "[~broken ]<id>:<token>[ <owner>]", or "~readers" until
//	                 the last shared lease ends. A value in any other format is never changed.
//	{n}:shared       zset: the shared leases, by expiry in ms
//	{n}:owners       hash: "<token> <owner>" by the id of a shared lease; expires with the last of these leases.
//	                 It is only for display, and may lack readers or have some that are gone.
//	{n}:queue        zset: "<waiter> <client> <x or s>[ <owner>]", by ticket; expires 3 s after the last Enter
//	{n}:writers      zset: a copy of the writers' places, which keeps scripts fast in a long queue
//	{n}:woken        string, for 250 ms: how far readers have been woken, for the same reason
//	{n}:kept         expiring string: the record of a minimum hold, "<token>[ <owner>]"
//	{n}:freed        expiring string: the mark, a token up to which records no longer count
//	{n}:barred:<id>  string, for MaxTTL after a break: the lease may not join, be extended or be resumed.
//	                 The id "~readers" bars all readers from joining.
//	{n}:trace        expiring string: the Trace of an exclusive lease
//	{n}:traces       expiring zset: the Trace of each shared lease, by its Expires, and that of the record, with the score 0
//
// The node itself has these keys, which are strings unless noted:
//
//	node        the guard, "<incarnation>:<floor>|<conf>" or "quarantine:<incarnation>:<nonce>:<floor>|<conf or ->",
//	            where conf is "<epoch>|<protocol>|<N>|<q>|<MaxTTL>|<plain>|<members>", after a "0" if it is self-stored
//	counters    zset: the highest number of each shard, which is never lowered or deleted
//	kept        zset: the names with a record or a mark, by expiry in ms
//	expiring    zset: the names whose lease or record is meant to expire, by the ms at which to judge their traces
//	clients     zset: the waiting processes, by the ms until which they count as alive
//	quarantine  hash: "nonce"; "credit" in ms; "kept" if the counters are intact; "need", the minimum
//	            length after a reconfiguration; and "was", the previous conf of a fenced node
//	stamp       a quarantine's nonce and credit, the client's clock, and "<run_id>=<µs>" for each node
//	lost        a quarantine's nonce, and the MaxTTL and "need" that a client saw before the node became blank
//	byclock     exists if the floor depends on the node's clock: "1", or the latest time in µs at which the node
//	            may have lost data that was not restored
//	durable     exists if the node is durable
//	clock       the lower and upper bound of the clock's offset from the reference in µs, and when it was read
//	process     run_id, master_replid and the bytes received as a replica at the last hello; then "0",
//	            "1" if the node is durable, or "-" if it is durable with an incomplete log
//	evicted     run_id and evicted_keys at the last hello; then the quarantine that evictions began, how
//	            often they were noticed, and the first and last time
//	term        behind Sentinel, the master's config-epoch at the last hello; in a Cluster, "<run_id>:<node id> ",
//	            followed by the quarantine's nonce if the slot has moved
//	history     JSON: "joining", the last 16 confs that the node was fenced to join; "replaced", the last
//	            16 that its own conf replaced; and "left_out_of", the last conf that excluded it
//	needs       until a conf binds them: what best-effort clients need, as a list of "<µs>:<conf>"
//	            with spaces between them (see BestEffortUse)
//	besteffort  the same, as version 0.5 stored it
//	adopted     2^53 - 1 if the conf is self-stored; otherwise a time in µs that no token from before the conf
//	            became binding exceeds, or missing if there is no such lease
//
// A client is woken on the channel "<namespace>:wake:<client>", or "<namespace>:wake:{TAG}:<client>" in a Cluster.
type Keyspace struct {
	// Namespace is the prefix of all keys.
	Namespace string
	// Plain uses the lock's name as the lease key, as other Redlock clients do.
	Plain bool
	// Tag is the hash tag, with its braces, that puts all keys into one slot of a cluster. The node
	// sets it, so a client leaves it empty.
	Tag string
}

// prefix is what all keys begin with.
func (k Keyspace) prefix() string { return k.Namespace + ":" + k.tagged() }

func (k Keyspace) tagged() string {
	if k.Tag == "" {
		return ""
	}
	return k.Tag + ":"
}

// Guard is the key of the node's guard.
func (k Keyspace) Guard() string { return k.prefix() + "node" }

// Quarantine is the key of the hash that has the credit of a quarantine.
func (k Keyspace) Quarantine() string { return k.prefix() + "quarantine" }

// Stamp is the key of the readings of clocks during a quarantine.
func (k Keyspace) Stamp() string { return k.prefix() + "stamp" }

// Loss is the key of the record that the node has lost its configuration.
func (k Keyspace) Loss() string { return k.prefix() + "lost" }

// Durable is the key of the mark of a node that forgets nothing.
func (k Keyspace) Durable() string { return k.prefix() + "durable" }

// Clock is the key of the record of the node's clock.
func (k Keyspace) Clock() string { return k.prefix() + "clock" }

// Process is the key of the note on the server process.
func (k Keyspace) Process() string { return k.prefix() + "process" }

// Evictions is the key of the record of the keys that the server has evicted.
func (k Keyspace) Evictions() string { return k.prefix() + "evicted" }

// Term is the key of the last term in which sentinels have named the server. In a Cluster it names the slot's master.
func (k Keyspace) Term() string { return k.prefix() + "term" }

// History is the key of the record of changes of configuration.
func (k Keyspace) History() string { return k.prefix() + "history" }

// Needs is the key of what best-effort clients need of a configuration.
func (k Keyspace) Needs() string { return k.prefix() + "needs" }

// LegacyNeeds is the key in which version 0.5 stored Needs.
func (k Keyspace) LegacyNeeds() string { return k.prefix() + "besteffort" }

// Adopted is the key that tells the leases from before the node had a binding configuration from later ones.
func (k Keyspace) Adopted() string { return k.prefix() + "adopted" }

// Counters is the key of the sorted set that has, for each shard, the highest number given out.
func (k Keyspace) Counters() string { return k.prefix() + "counters" }

// ByClock is the key of the mark of a node whose floor rests on a clock.
func (k Keyspace) ByClock() string { return k.prefix() + "byclock" }

// CountersV1 is the key of the hash that had counters and floor in protocol 1.
func (k Keyspace) CountersV1() string { return k.prefix() + "tokens" }

// WaitingV1 is the key that showed in protocol 1 that there may be waiters.
func (k Keyspace) WaitingV1() string { return k.prefix() + "waiting" }

// Clients is the key of the sorted set of the clients that wait for some name, by the node's
// time in milliseconds until which they count as alive.
func (k Keyspace) Clients() string { return k.prefix() + "clients" }

// Nothing is a key under which nothing is ever stored.
func (k Keyspace) Nothing() string { return k.prefix() + "nothing" }

// Lease is the key of the lease of name.
func (k Keyspace) Lease(name string) string {
	if k.Plain {
		return name
	}
	return k.base(name)
}

// base is what the keys of a name begin with.
func (k Keyspace) base(name string) string { return k.prefix() + "{" + name + "}" }

// Queue is the key of the sorted set of a name's places, by ticket.
func (k Keyspace) Queue(name string) string { return k.base(name) + ":queue" }

// Kept is the key that keeps a name after its lease has ended.
func (k Keyspace) Kept(name string) string { return k.base(name) + ":kept" }

// Freed is the key of the mark that a name is no longer kept.
func (k Keyspace) Freed(name string) string { return k.base(name) + ":freed" }

// Barred is the key that keeps a broken lease from coming back to the node. holder is its id, or SharedHolder.
func (k Keyspace) Barred(name, holder string) string { return k.base(name) + ":barred:" + holder }

// Trace is the key of the trace of an exclusive lease.
func (k Keyspace) Trace(name string) string { return k.base(name) + ":trace" }

// Traces is the key of the sorted set of the traces of a name's readers and its record.
func (k Keyspace) Traces(name string) string { return k.base(name) + ":traces" }

// ExpiringIndex is the key of the sorted set of the names whose leases or records may never be released: see Tidy.
func (k Keyspace) ExpiringIndex() string { return k.prefix() + "expiring" }

// KeptIndex is the key of the sorted set of the names that have a record or a mark, by the node's
// time in milliseconds at which both have ended.
func (k Keyspace) KeptIndex() string { return k.prefix() + "kept" }

// Readers is the key of the sorted set of the leases that share a name, by the node's time in
// milliseconds at which they end.
func (k Keyspace) Readers(name string) string { return k.base(name) + ":shared" }

// ReaderOwners is the key of the hash that has the owner labels of the leases that share a name.
func (k Keyspace) ReaderOwners(name string) string { return k.base(name) + ":owners" }

// ReadersV1 is what Readers was in protocol 1.
func (k Keyspace) ReadersV1(name string) string { return k.base(name) + ":readers" }

// Channel is where a client hears its wakes. It has the tag, because a cluster sends every message
// to all its servers.
func (k Keyspace) Channel(client string) string { return k.Namespace + ":wake:" + k.tagged() + client }

// Name is the name of the lock whose lease or traces are stored under key; false if it is the key of
// something else. No name is empty. With Plain it knows only leases.
func (k Keyspace) Name(key string) (name string, ok bool) {
	if k.Plain {
		return key, key != "" && !strings.HasPrefix(key, k.Namespace+":")
	}
	inner, opened := strings.CutPrefix(key, k.prefix()+"{")
	for _, end := range []string{"}", "}:trace", "}:traces"} {
		if name, closed := strings.CutSuffix(inner, end); closed {
			return name, opened && name != ""
		}
	}
	return "", false
}

// Glob matches, as Redis understands it, the keys that Name knows of the names that pattern matches. Without
// Plain it also matches other keys.
func (k Keyspace) Glob(pattern string) string {
	if k.Plain {
		return pattern
	}
	return globEscaper.Replace(k.prefix()) + "{" + pattern + "}*"
}

var globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

// Shards is the number of token counters on a node: a fixed number, so that
// lock names leave nothing behind.
const Shards = 4096

// Shard is the token counter that name counts in.
func Shard(name string) int {
	h := fnv.New32a()
	h.Write([]byte(name))
	return int(h.Sum32() % Shards)
}
