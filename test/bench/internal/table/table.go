// Package table runs the whole benchmark, each peer beside this project in the same run. It
// writes the figures into the marked parts of test/bench/README.md.
package table

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

// Config says how long a part of the page is measured, and where the output goes.
type Config struct {
	// Path is the page whose marked parts are rewritten. It is made if it does not exist.
	Path string
	// Rounds is how often each run is repeated.
	Rounds int
	// Duration is the length of most runs.
	Duration time.Duration
	// Progress gets a line for each load as it begins, and the errors of runs.
	Progress io.Writer
}

// runs describes the rounds, for the table of the machine.
func (c Config) runs() string {
	return fmt.Sprintf("rounds: %d, each run %v unless noted otherwise; medians", c.Rounds, c.Duration)
}

// section is a group of loads under one heading.
type section struct {
	title, text string
	// servers describes the servers in the summary, which has the sections about peersBeside.
	servers string
	about   subject
	rows    []row
	// onCluster reports whether the runs of a row share a Redis Cluster.
	onCluster bool
	// listed is how long the list of a store has taken in each round.
	listed []time.Duration
}

// subject is what the runs of a section's rows are compared for.
type subject uint8

const (
	peersBeside     subject = iota // each peer beside this project
	frozenNodes                    // each lock with itself, without frozen nodes
	growingCrowds                  // this project with itself, with fewer callers
	heldLeases                     // this project with itself, with fewer leases
	firstLocks                     // each peer beside this project, by the time of one lock
	watchedEviction                // this project with itself, on a server that never evicts
)

// row is one load, and the runs that are compared under it.
type row struct {
	name string
	runs []load.Config
	// results are those of runs, by run and round.
	results [][]load.Result
}

// of returns the results of a peer, with no node frozen.
func (r row) of(peer string) []load.Result {
	return r.results[slices.IndexFunc(r.runs, func(c load.Config) bool { return c.Peer == peer && c.Freeze == 0 })]
}

const (
	ours            = "redlock"
	raw             = "raw"
	redsync         = "redsync"
	redsyncFailfast = "redsync-failfast"
	redsyncRueidis  = "redsync-rueidis"
	redislock       = "redislock"
	rueidislock     = "rueidislock"
	sortedSet       = "sorted-set"
	nodes           = 5
	rtt             = 20 * time.Millisecond
)

// Run is the length of most runs, with which five rounds take less than fifteen minutes.
const Run = time.Second

// sections is what the table has, for runs of length d.
func sections(d time.Duration) []section {
	return slices.Concat(besidePeers(d), onOneRedis(d), besideItself(d))
}

func solo(goroutines int) load.Config { return load.Config{Workload: load.Solo, C: goroutines} }

func hot(procs, goroutines int) load.Config {
	return load.Config{Workload: load.Hot, C: goroutines, Procs: procs, Hold: time.Millisecond}
}

// besidePeers are the sections that compare this project with other locks.
func besidePeers(d time.Duration) []section {
	// Where a lock keeps no queue some callers wait for longer than d, and a wait that the end of
	// a run cuts off does not count.
	long := 8 * d
	all := []string{ours, redsync, redsyncFailfast, raw}
	working := hot(4, 8)
	working.Work = 20 * time.Millisecond
	oneNode := func(name string, c load.Config) row {
		c.N = 1
		return on(d, name, c, ours, redsync, redislock, rueidislock)
	}
	return []section{
		{
			title: "Own names", servers: "five",
			text: "Each goroutine acquires its own locks and releases them immediately, which shows the cost of a lock " +
				"without contention.",
			rows: []row{
				on(d, "1 goroutine", solo(1), all...),
				on(d, "16 goroutines", solo(16), all...),
				on(d, "128 goroutines", solo(128), all...),
				on(d, "4 processes × 8 goroutines", load.Config{Workload: load.Solo, C: 8, Procs: 4}, ours, redsync),
			},
		},
		{
			title: "One name for all", servers: "five",
			text: "All goroutines compete for one lock and hold it for 1 ms. The fewest–most column shows how often the " +
				"least and the most successful goroutine acquired it in one run. Runs with several processes last " + long.String() + ", " +
				"so that long waits can finish, or half as long if callers work between locks.",
			rows: []row{
				on(d, "8 goroutines", hot(1, 8), ours, redsync),
				on(long, "4 processes × 8 goroutines", hot(4, 8), ours, redsync),
				on(long, "4 processes × 32 goroutines", hot(4, 32), ours, redsync),
				on(long/2, "4 processes × 8 goroutines that work for 20 ms between locks", working, ours, redsync),
			},
		},
		{
			title: "One node", servers: "one",
			text: "These runs repeat the loads on a single server, and add redislock and rueidislock. A wait that is " +
				"unfinished when the run ends counts toward the maximum, but not the p99.",
			rows: []row{
				oneNode("own names, 1 goroutine", solo(1)),
				oneNode("own names, 16 goroutines", solo(16)),
				oneNode("own names, 128 goroutines", solo(128)),
				oneNode("one name for all, 4 processes × 8 goroutines", hot(4, 8)),
			},
		},
		{
			title: "Nodes 20 ms away", servers: "five, 20 ms away",
			text: "Each caller uses its own locks. A proxy adds 20 ms to each round trip, and also uses some processor " +
				"time.",
			rows: []row{
				on(d, "1 goroutine", load.Config{Workload: load.Solo, C: 1, Latency: rtt}, ours, redsync),
				on(d, "128 goroutines", load.Config{Workload: load.Solo, C: 128, Latency: rtt}, ours, redsync),
			},
		},
	}
}

// besideItself are the sections that compare a lock with itself, under a lighter load.
func besideItself(d time.Duration) []section {
	crowded, kept := 4*d, 10*d
	return []section{
		{
			title: "Requests under contention", about: growingCrowds,
			text: "Goroutines in four processes compete for one lock and hold it for 1 ms, in runs of " + crowded.String() + ". Requests are " +
				"the scripts and SET commands in a node's statistics, including SETs inside scripts and requests from " +
				"callers that are still waiting at the end. The commands that accompany a SET are not counted.",
			rows: []row{crowds(crowded, 32, 1024)},
		},
		{
			title: "Two of five nodes frozen", about: frozenNodes,
			text: "Each caller uses its own locks, and two servers are frozen with SIGSTOP when the measurement begins. " +
				"The ratios compare this with the same load on five healthy servers.",
			rows: []row{
				frozen(d, "1 goroutine", solo(1), []int{2}, ours),
				frozen(d, "16 goroutines", solo(16), []int{2}, ours, redsyncFailfast, redsync),
			},
		},
		{
			title: "One name for all, one or two of five nodes frozen", about: frozenNodes,
			text: "All goroutines queue for one lock and hold it for 1 ms.",
			rows: []row{frozen(d, "4 processes × 8 goroutines", hot(4, 8), []int{1, 2}, ours)},
		},
		{
			title: "Holding leases", about: heldLeases,
			text: "One process acquires the leases and holds them for " + kept.String() + ". The table shows its processor use while " +
				"holding them, excluding the servers, and its peak resident memory. A lease counts as lost unless it " +
				"is acquired within a minute and later released within a minute. Losses are totals over all rounds.",
			rows: []row{
				on(kept, "10,000", load.Config{Workload: load.Keep, C: 1, Leases: 10_000}, ours),
				on(kept, "100,000", load.Config{Workload: load.Keep, C: 1, Leases: 100_000}, ours),
			},
		},
	}
}

// plain is a row of runs as they are given.
func plain(d time.Duration, name string, runs ...load.Config) row {
	for i := range runs {
		c := &runs[i]
		c.N = cmp.Or(c.N, nodes)
		c.Procs = max(1, c.Procs)
		c.Batch = max(1, c.Batch)
		c.Duration = d
	}
	return row{name: name, runs: runs, results: make([][]load.Result, len(runs))}
}

// on is a row of one load on several peers.
func on(d time.Duration, name string, c load.Config, peers ...string) row {
	var runs []load.Config
	for _, p := range peers {
		c.Peer = p
		runs = append(runs, c)
	}
	return plain(d, name, runs...)
}

// besideOneLock is a row with a single caller of one nearby Redis. It compares our lock with a peer under
// the load c, and with our own time for one free lock.
func besideOneLock(d time.Duration, name string, c load.Config, peer string) row {
	c.Peer, c.N, c.C, c.Latency = ours, 1, 1, nearby
	its, one := c, c
	its.Peer = peer
	one.Slots, one.Taken, one.Batch = 0, 0, 1
	return plain(d, name, c, its, one)
}

// frozen is a row that compares, for each peer, no frozen node with so many.
func frozen(d time.Duration, name string, c load.Config, many []int, peers ...string) row {
	var runs []load.Config
	for _, peer := range peers {
		for _, freeze := range append([]int{0}, many...) {
			c.Peer = peer
			c.Freeze = freeze
			runs = append(runs, c)
		}
	}
	return plain(d, name, runs...)
}

// crowds is a row in which so many callers of four processes want one name.
func crowds(d time.Duration, callers ...int) row {
	var runs []load.Config
	for _, n := range callers {
		c := hot(4, n/4)
		c.Peer = ours
		runs = append(runs, c)
	}
	return plain(d, "", runs...)
}

// Write measures on Redis, and rewrites its parts of the page. It runs only the sections whose
// title contains only, and the parts then have no others. The runs of one row follow each other
// in each round, so that other load on the machine falls on all of them.
func Write(ctx context.Context, c Config, only string) error {
	list := slices.DeleteFunc(sections(c.Duration), func(s section) bool { return !strings.Contains(s.title, only) })
	if len(list) == 0 {
		return fmt.Errorf("no section has %q in its title", only)
	}
	return c.write(ctx, list, func(m machine) []part { return redisParts(m, c, list) })
}

// write measures sections on Redis, and rewrites the parts that show them. It also calls parts
// before there are any results.
func (c Config) write(ctx context.Context, list []section, parts func(machine) []part) error {
	if err := checkPage(c.Path, parts(machine{})); err != nil { // before minutes are spent
		return err
	}
	m, err := thisMachine(ctx, modulesOf(list)...)
	if err != nil {
		return err
	}
	if err := runRounds(ctx, list, c.Rounds, c.Progress); err != nil {
		return err
	}
	m.loadAfter = loadAverage()
	return rewritePage(c.Path, parts(m))
}

// peerModules are the modules of other locks on Redis.
var peerModules = map[string][]string{
	redsync:        {"github.com/go-redsync/redsync/v4", "github.com/redis/go-redis/v9"},
	redsyncRueidis: {"github.com/go-redsync/redsync/v4", "github.com/redis/rueidis"},
	redislock:      {"github.com/bsm/redislock"},
	rueidislock:    {"github.com/redis/rueidis"},
}

// modulesOf returns the modules that the sections compare this project with.
func modulesOf(list []section) (modules []string) {
	for _, s := range list {
		for _, r := range s.rows {
			for _, c := range r.runs {
				modules = append(modules, peerModules[c.Peer]...)
			}
		}
	}
	return modules
}

// runRounds fills the rows of all sections with results.
func runRounds(ctx context.Context, list []section, rounds int, progress io.Writer) error {
	began := time.Now()
	for round := range rounds {
		for _, s := range list {
			for _, r := range s.rows {
				fmt.Fprintf(progress, "%4.0f s  round %d of %d: %s: %s\n",
					time.Since(began).Seconds(), round+1, rounds, s.title, r.name)
				run := r.run
				if s.onCluster {
					run = r.runOnCluster
				}
				err := run(ctx, round, progress)
				if err != nil {
					return fmt.Errorf("%s: %s: %w", s.title, r.name, err)
				}
			}
		}
	}
	return nil
}

// run adds one round of results. Every other round goes backwards, so that no peer always
// meets the servers as another has left them.
func (r row) run(ctx context.Context, round int, progress io.Writer) error {
	runs := slices.All(r.runs)
	if round%2 == 1 {
		runs = slices.Backward(r.runs)
	}
	for i, c := range runs {
		result, err := load.Run(ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Peer, err)
		}
		if result.Errors > 0 {
			fmt.Fprintf(progress, "%s: %d errors, the first: %s\n", c.Peer, result.Errors, result.FirstError)
		}
		r.results[i] = append(r.results[i], result)
	}
	return nil
}
