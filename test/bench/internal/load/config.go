// Package load puts one lock under load, from several processes, and measures
// it.
package load

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"example.com/redlock/semaphore"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
)

// The workloads.
const (
	Solo  = "solo"  // each goroutine has its own names
	Hot   = "hot"   // one name for all
	Keep  = "keep"  // many leases are held, and nothing else is done
	First = "first" // one lock of a new process, whose time includes the opening
	// Arrivals are requests for one name, or for sets of Items, that come at a given rate, each with a deadline.
	Arrivals = "arrivals"
	// Refusals are like Arrivals, but only try a semaphore whose slots another client holds.
	Refusals = "refusals"
	// FanOut starts CallersPerSlot requests for each slot at once, and lasts until all have ended.
	FanOut = "fan-out"
)

var workloads = []string{Solo, Hot, Keep, First, Arrivals, Refusals, FanOut}

// Config is one run.
type Config struct {
	Peer, Workload string
	// Call makes Solo time whole calls of this kind, under a deadline: one of peers.CallKinds, or CallRun.
	// The Result then counts calls as cycles, and has their times as those of the lock.
	Call string
	// Command is the file of the command for CallRun. By default it is looked up in PATH.
	Command string
	// Store is the kind of the servers. The default is that of Nodes, or else that of the peer.
	Store string
	// Nodes are URLs; without any, N servers are started for the run.
	Nodes []string
	N     int
	// Policy is the maxmemory-policy of its own servers, which then have a memory limit.
	Policy string
	// BestEffort is the option of redlock, which then does without Init.
	BestEffort bool
	// C is how many goroutines each of Procs processes has.
	C, Procs int
	// Hold is how long a lock is held. Negative means 1 ms for Hot, 20 ms for
	// Arrivals and FanOut, and no time for Solo.
	Hold time.Duration
	// Work is how long each caller of Hot stays away between a release and its next lock.
	Work time.Duration
	// Rate is the mean number of requests of Arrivals in a second, over all processes.
	Rate float64
	// Deadlines are the times that requests of Arrivals have. Each request gets one of them at random.
	Deadlines []time.Duration
	// Settle is how long requests arrive before any is counted. The default is four deadlines.
	Settle time.Duration
	// Slots makes each lock a semaphore of that size.
	Slots int
	// Taken is how many of the slots another client holds throughout a run of Hot.
	Taken int
	// Batch is how many locks one call takes.
	Batch int
	// Items is the number of locks from which each request of Arrivals picks its Batch at random.
	Items int
	// LongHolder adds a lock to the Items that stays held, and uncounted requests for sets that include it.
	LongHolder bool
	// Leases is how many each process holds for Keep.
	Leases int
	// Freeze is how many of its own servers stand still during the measurement.
	Freeze int
	// Latency is added to each round trip to a node.
	Latency time.Duration
	// Duration is the time of the measurement, after a warm-up.
	Duration time.Duration
	// CPUProfile is the file for a profile of the first process during the measurement.
	CPUProfile string
}

var defaultHolds = map[string]time.Duration{Hot: time.Millisecond, Arrivals: 20 * time.Millisecond, FanOut: 20 * time.Millisecond}

// The limits of Config.Rate. Each request is a goroutine that lives until its deadline.
const minRate, maxRate = 1, 100_000

// Check completes c with defaults and reports what cannot be run.
func (c *Config) Check() error {
	if c.Hold < 0 {
		c.Hold = defaultHolds[c.Workload]
	}
	if err := peers.Check(c.Peer); err != nil {
		return err
	}
	switch {
	case !slices.Contains(workloads, c.Workload):
		return fmt.Errorf("no workload %q: there are %s", c.Workload, strings.Join(workloads, ", "))
	case c.Workload == First && c.C != 1:
		return errors.New("first takes one lock: leave -c out")
	case c.Leases < 0 || (c.Leases > 0) != (c.Workload == Keep):
		return errors.New("keep needs a number of -leases, and no other workload takes one")
	case peers.SingleNode(c.Peer) && cmp.Or(len(c.Nodes), c.N) != 1:
		return fmt.Errorf("%s locks on one node: give -n 1, or one URL", c.Peer)
	case c.C < 1 || c.Procs < 1 || c.Batch < 1:
		return errors.New("goroutines, processes and batch are at least 1")
	case c.Duration <= 0:
		return errors.New("the duration is not positive")
	case c.Work < 0:
		return errors.New("the time of -work is negative")
	case c.Work > 0 && c.Workload != Hot:
		return errors.New("only hot takes -work")
	case c.Latency < 0:
		return errors.New("the latency is negative")
	case len(c.Nodes) > 0 && c.Freeze > 0:
		return errors.New("only servers of its own can be frozen: leave -nodes out")
	case len(c.Nodes) > 0 && c.Policy != "":
		return errors.New("only servers of its own get a policy: leave -nodes out")
	case len(c.Nodes) == 0 && (c.N < 1 || c.Freeze < 0 || c.Freeze > c.N):
		return fmt.Errorf("cannot freeze %d of %d servers", c.Freeze, c.N)
	}
	return cmp.Or(c.checkCall(), c.checkRequests(), c.checkSlots(), c.checkSets(), c.checkStore())
}

func (c Config) hasRate() bool { return c.Workload == Arrivals || c.Workload == Refusals }

// hasRequests reports whether each call has a goroutine and a deadline of its own.
func (c Config) hasRequests() bool { return c.hasRate() || c.Workload == FanOut }

func (c *Config) checkRequests() error {
	switch {
	case !c.hasRate() && c.Rate != 0:
		return errors.New("only arrivals and refusals take -rate")
	case c.hasRate() && !(c.Rate >= minRate && c.Rate <= maxRate):
		return fmt.Errorf("%s needs a -rate from %d to %d", c.Workload, minRate, maxRate)
	case !c.hasRequests():
		if len(c.Deadlines) > 0 {
			return errors.New("only arrivals, refusals and fan-out take -deadline")
		}
	case len(c.Deadlines) == 0 || slices.Min(c.Deadlines) <= 0:
		return fmt.Errorf("%s needs a positive -deadline", c.Workload)
	case c.C != 1:
		return fmt.Errorf("%s starts a goroutine for each request: leave -c out", c.Workload)
	}
	return nil
}

func (c *Config) checkSlots() error {
	switch {
	case c.Slots < 0 || c.Slots > semaphore.MaxSlots:
		return fmt.Errorf("a semaphore has 1 to %d slots", semaphore.MaxSlots)
	case c.Slots > 0 && !peers.HasSlots(c.Peer):
		return errors.New("only redlock and sorted-set have a semaphore")
	case c.Slots > 0 && c.Batch > 1:
		return errors.New("a call takes one slot: leave -batch out")
	case c.Slots == 0 && c.Workload == Refusals:
		return errors.New("refusals needs a number of -slots")
	case c.Taken != 0 && (c.Workload != Hot || c.Taken < 0 || c.Taken >= c.Slots):
		return errors.New("-taken is for hot, and must leave one of the -slots free")
	}
	return nil
}

func (c *Config) checkSets() error {
	switch {
	case c.Items != 0 && (c.Workload != Arrivals || c.Batch < 2 || c.Items < c.Batch || c.Items > maxItems):
		return fmt.Errorf("-items is for arrivals with a -batch, and ranges from the size of the batch to %d", maxItems)
	case c.LongHolder && c.Items == 0:
		return errors.New("-long-holder needs -items")
	case c.Batch == 1, c.Peer == "raw" && c.Workload == Solo:
	case !peers.HasSets(c.Peer):
		return errors.New("only redlock, redislock, and raw on solo take a batch of locks with one call")
	case c.Workload != Solo && c.Items == 0:
		return errors.New("-batch is for solo, or for arrivals with -items")
	}
	return nil
}

func (c *Config) checkStore() error {
	if len(c.Nodes) > 0 {
		c.Store = cmp.Or(c.Store, stores.Of(c.Nodes[0]))
	}
	c.Store = cmp.Or(c.Store, peers.Store(c.Peer))
	switch {
	case !slices.Contains(stores.Kinds, c.Store):
		return fmt.Errorf("no store %q: there are %s", c.Store, strings.Join(stores.Kinds, ", "))
	case len(c.Nodes) > 0 && c.Store != stores.Of(c.Nodes[0]):
		return fmt.Errorf("the nodes are not those of %s", c.Store)
	case c.Peer != "redlock" && c.Store != peers.Store(c.Peer):
		return fmt.Errorf("%s does not lock on %s", c.Peer, c.Store)
	case c.onCluster() && (c.Latency > 0 || !peers.OnCluster(c.Peer)):
		return errors.New("a cluster is for redlock, redsync and redislock, without -latency")
	case c.onCluster():
	case c.Store == stores.Redis:
		return c.checkNodes()
	case c.Freeze > 0 || c.Workload == Keep || c.Policy != "" || c.BestEffort:
		return errors.New("-freeze, -policy, -best-effort and keep are for redis")
	case c.Store == stores.Postgres && cmp.Or(len(c.Nodes), c.N) != 1:
		return errors.New("postgres is one server: give -n 1, or one URL")
	case !peers.Waits(c.Peer) && c.Workload != Solo:
		return fmt.Errorf("%s does not wait: it runs on solo only", c.Peer)
	}
	return nil
}

func (c *Config) onCluster() bool { return len(c.Nodes) > 0 && stores.IsRedisCluster(c.Nodes[0]) }

func (c *Config) checkNodes() error {
	for i, node := range c.Nodes {
		if !strings.Contains(node, "://") {
			node = "redis://" + node
			c.Nodes[i] = node
		}
		u, err := url.Parse(node)
		if err != nil {
			return fmt.Errorf("node %d is no URL", i+1) // the error would quote its password
		}
		if c.Latency > 0 && (u.Scheme != "redis" || u.Port() == "") {
			return fmt.Errorf("node %d: latency needs redis://host:port", i+1)
		}
	}
	return nil
}

// Result is what one run measured, in the fields of its line of JSON.
type Result struct {
	Peer     string `json:"peer"`
	Workload string `json:"workload"`
	// Nodes is how many there were, frozen ones included.
	Nodes int `json:"nodes"`
	// C is how many goroutines each process had.
	C      int   `json:"c"`
	Procs  int   `json:"procs"`
	HoldUs int64 `json:"hold_us"`
	// CyclesPerS counts locks that were taken and given back, of all processes.
	CyclesPerS float64 `json:"cycles_per_s"`
	// The times are those of calls that succeeded, of all processes. The longest
	// lock also counts waits that the end of the run cut off.
	LockP50Us   float64 `json:"lock_p50_us"`
	LockP99Us   float64 `json:"lock_p99_us"`
	LockMaxUs   float64 `json:"lock_max_us"`
	UnlockP50Us float64 `json:"unlock_p50_us"`
	UnlockP99Us float64 `json:"unlock_p99_us"`
	// WorkerMin and WorkerMax are the cycles of the goroutines that had the
	// fewest and the most.
	WorkerMin int64 `json:"worker_min"`
	WorkerMax int64 `json:"worker_max"`
	// Errors counts calls that failed, of Lock and of Unlock.
	Errors int64 `json:"errors"`
	// Overlaps counts locks that were taken while another holder had the name.
	Overlaps int64 `json:"overlaps"`
	// Holding is nil but for Keep.
	*Holding
	// Serving is nil but for Arrivals, Refusals and FanOut. CyclesPerS and the times are then those of requests that finished.
	*Serving

	// FirstError says what the first of the errors was.
	FirstError string     `json:"-"`
	Server     ServerCost `json:"-"`
}

// Holding is what it cost all processes together to hold their leases.
type Holding struct {
	Leases int `json:"leases"`
	// Cores is their processor time, as a share of one core.
	Cores float64 `json:"cores"`
	// MemoryMB is the most that they had resident until the measurement ended.
	MemoryMB float64 `json:"memory_mb"`
	// Lost counts leases that were not taken, or whose release failed. They are among the errors, too.
	Lost int64 `json:"lost"`
}

// Serving compares the requests that finished with those that could have.
type Serving struct {
	// ArrivedPerS differs from Config.Rate by chance. It is 0 for FanOut.
	ArrivedPerS float64 `json:"arrived_per_s"`
	// CapacityPerS is the rate of one caller in a loop, times the slots of a semaphore. It is 0 for sets and Refusals.
	CapacityPerS float64 `json:"capacity_per_s"`
	// Share is the rate of finished requests, divided by the smaller of these two rates that is not 0.
	Share float64 `json:"share"`
	// Served is the share of the requests that finished, among those that ended during the measurement.
	// Unlike Share, it is exactly 1 if none failed, however many were under way at either end.
	Served float64 `json:"served"`
	// CommandsPerRequest is what one Redis node has executed, including the commands within scripts.
	CommandsPerRequest float64 `json:"commands_per_request"`
}

// JSON returns r as one line.
func (r Result) JSON() string {
	b, _ := json.Marshal(r) // plain numbers and strings
	return string(b)
}

// micros are the microseconds of d, with one decimal.
func micros(d time.Duration) float64 {
	return float64(d.Round(100*time.Nanosecond)) / float64(time.Microsecond)
}
