// Command bench measures distributed locks, this project's and others', under
// the same loads on the same servers. It prints one line of JSON for a run:
//
//	go run ./test/bench -peer redlock -workload hot -c 8 -procs 4 -hold 1ms -json
//
// or compares Do with the best peer (-headline), times the calls that the manual teaches (-calls),
// runs all other loads on Redis (-table), puts the load of a service on one lock (-services), overloads
// a lock on each store (-overloads), measures semaphores (-semaphores) or sets of locks (-sets), finds
// what locks cost a Redis server (-capacity), compares the stores (-stores), times the command beside
// other programs (-recipes), makes many calls at once on each store (-bursts), or restarts Redis under
// many leases (-restarts):
//
//	go run ./test/bench -headline test/bench/README.md
//	go run ./test/bench -calls test/bench/README.md
//	go run ./test/bench -table test/bench/README.md
//	go run ./test/bench -services test/bench/README.md
//	go run ./test/bench -overloads test/bench/README.md
//	go run ./test/bench -semaphores test/bench/README.md
//	go run ./test/bench -sets test/bench/README.md
//	go run ./test/bench -capacity test/bench/README.md
//	go run ./test/bench -stores test/bench/README.md
//	go run ./test/bench -recipes test/bench/README.md
//	go run ./test/bench -bursts test/bench/README.md
//	go run ./test/bench -restarts test/bench/README.md
//
// Each of these rewrites only its own marked parts of the page.
//
// Without -nodes it starts servers of its own and ends them.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
	"example.com/redlock/test/bench/internal/table"
)

func main() {
	if load.IsWorker() {
		os.Exit(load.Work())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// The exit codes.
const (
	exitFailed = 1
	exitUsage  = 64
)

type arguments struct {
	config     load.Config
	json       bool
	headline   string
	calls      string
	table      string
	only       string
	services   string
	overloads  string
	semaphores string
	sets       string
	capacity   string
	stores     string
	recipes    string
	bursts     string
	restarts   string
	rounds     int
}

// pages returns the files that the flags name. A single run has none.
func (a arguments) pages() []string {
	all := []string{
		a.headline, a.calls, a.table, a.services, a.overloads, a.semaphores, a.sets, a.capacity, a.stores, a.recipes, a.bursts, a.restarts,
	}
	return slices.DeleteFunc(all, func(path string) bool { return path == "" })
}

// page returns the file that the run writes to, or "" for a single run.
func (a arguments) page() string { return cmp.Or(a.pages()...) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	a, err := parse(args, stderr)
	if err == flag.ErrHelp {
		return 0
	}
	if err == nil && a.page() == "" {
		err = a.config.Check()
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return exitUsage
	}
	if a.page() != "" || len(a.config.Nodes) == 0 {
		testaid.IgnoreStoreSettings() // they are not meant for the servers that this run starts
	}
	page := table.Config{Path: a.page(), Rounds: a.rounds, Duration: a.config.Duration, Progress: stderr}
	switch {
	case a.headline != "":
		err = table.WriteHeadline(ctx, page)
	case a.calls != "":
		err = table.WriteCalls(ctx, page)
	case a.table != "":
		err = table.Write(ctx, page, a.only)
	case a.services != "":
		err = table.WriteServices(ctx, page)
	case a.overloads != "":
		err = table.WriteOverloads(ctx, page)
	case a.semaphores != "":
		err = table.WriteSemaphores(ctx, page)
	case a.sets != "":
		err = table.WriteSets(ctx, page)
	case a.capacity != "":
		err = table.WriteCapacity(ctx, page)
	case a.stores != "":
		err = table.WriteStores(ctx, page)
	case a.recipes != "":
		err = table.WritePrograms(ctx, a.recipes)
	case a.bursts != "":
		err = table.WriteBursts(ctx, page, a.only)
	case a.restarts != "":
		err = table.WriteRestarts(ctx, page, a.only)
	default:
		err = one(ctx, a, stdout, stderr)
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return exitFailed
	}
	return 0
}

func parse(args []string, stderr io.Writer) (arguments, error) {
	var a arguments
	c := &a.config
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&c.Peer, "peer", "redlock",
		"`lock` to measure: redlock, redlock-prometheus, redsync, redsync-failfast, redsync-rueidis; with -n 1 redislock, rueidislock, sorted-set; "+
			"on their stores advisory (PostgreSQL, with -n 1), etcd, zookeeper; the baselines raw (Redis) and sql (PostgreSQL); naive locks nothing")
	f.StringVar(&c.Store, "store", "", "`kind` of own servers for redlock: redis (default), postgres, etcd, zookeeper")
	f.StringVar(&c.Workload, "workload", load.Solo,
		"solo (own names for each goroutine), hot (one name for all), keep (hold -leases), first (open, and lock once), "+
			"arrivals (requests for one name, at a -rate and with a -deadline), refusals (the same, but they try -slots that are all taken) "+
			"or fan-out (20 requests for each of the -slots at once, with a -deadline)")
	f.StringVar(&c.Call, "call", "",
		"with solo, time whole calls of this `kind` under a deadline: do (for another -peer, its lock and unlock), "+
			"acquire, try-do, do-all (with a -batch), shared, semaphore, once, every, or run (the redlock in PATH)")
	nodes := f.String("nodes", "", "`URLs` of the nodes, with commas; default: servers of its own")
	f.IntVar(&c.N, "n", 5, "number of own servers")
	f.StringVar(&c.Policy, "policy", "", "maxmemory-policy of own servers, which then have a memory limit")
	f.BoolVar(&c.BestEffort, "best-effort", false, "redlock has best effort, and no init")
	f.IntVar(&c.C, "c", 1, "goroutines in each process")
	f.IntVar(&c.Procs, "procs", 1, "processes")
	f.DurationVar(&c.Hold, "hold", -1, "time a lock is held (default 1ms for hot, 20ms for arrivals and fan-out, 0 for solo)")
	f.DurationVar(&c.Work, "work", 0, "time for which a caller of hot stays away between two locks")
	f.Float64Var(&c.Rate, "rate", 0, "mean number of requests that arrive in a second, over all processes")
	f.Func("deadline", "`times` that a request has, with commas; each request gets one at random", func(list string) (err error) {
		c.Deadlines, err = parseDurations(list)
		return err
	})
	f.IntVar(&c.Slots, "slots", 0, "use a semaphore of this size")
	f.IntVar(&c.Taken, "taken", 0, "slots that another client holds during hot")
	f.IntVar(&c.Batch, "batch", 1, "locks that one call takes")
	f.IntVar(&c.Items, "items", 0, "locks from which each request of arrivals picks its -batch")
	f.BoolVar(&c.LongHolder, "long-holder", false, "with -items, other clients hold one more lock and wait for sets that include it")
	f.IntVar(&c.Leases, "leases", 0, "leases that each process holds for keep")
	f.IntVar(&c.Freeze, "freeze", 0, "own servers that are stopped, with SIGSTOP, during the measurement")
	f.DurationVar(&c.Latency, "latency", 0, "time added to each round trip to a node")
	f.DurationVar(&c.Duration, "d", 0, "time of the measurement (default 4s; for keep 10s; for most runs of -headline, -calls, -table and -capacity 1s, of -services, -overloads and -semaphores 2s; for -stores 500ms)")
	f.StringVar(&c.CPUProfile, "cpuprofile", "", "write a profile of the first process, during the measurement, to `FILE`")
	f.BoolVar(&a.json, "json", false, "print one line of JSON")
	f.StringVar(&a.table, "table", "", "run all loads on Redis and rewrite their marked parts of `FILE`, or make it; of the other flags, -only, -rounds and -d count")
	f.StringVar(&a.only, "only", "", "with -table, -bursts or -restarts, run only the sections, stores or faults with this `text` in their title; the file loses the others")
	f.StringVar(&a.headline, "headline", "", "like -table, but compare Do on free locks with the best peer, and rewrite its marked parts of `FILE`")
	f.StringVar(&a.calls, "calls", "", "like -table, but time the calls that the manual teaches, and rewrite their marked parts of `FILE`")
	f.StringVar(&a.services, "services", "", "like -table, but put the load of a service on one lock, and rewrite its marked parts of `FILE`")
	f.StringVar(&a.overloads, "overloads", "", "like -table, but overload a lock on each store, and rewrite its marked parts of `FILE`")
	f.StringVar(&a.semaphores, "semaphores", "", "like -table, but measure semaphores on each store, and rewrite their marked parts of `FILE`")
	f.StringVar(&a.sets, "sets", "", "like -table, but measure sets of locks, and rewrite their marked parts of `FILE`")
	f.StringVar(&a.capacity, "capacity", "", "like -table, but measure what locks cost a Redis server, and rewrite its marked parts of `FILE`")
	f.StringVar(&a.stores, "stores", "", "like -table, but compare the stores, and rewrite their marked parts of `FILE`")
	f.StringVar(&a.recipes, "recipes", "", "like -table, but measure the command, and rewrite its marked parts of `FILE`")
	f.StringVar(&a.bursts, "bursts", "", "run many periodic jobs and a long queue on each store, and rewrite their marked parts of `FILE`; of the other flags, -only counts")
	f.StringVar(&a.restarts, "restarts", "", "restart Redis under best-effort leases, and rewrite the marked parts of `FILE`; of the other flags, -only and -rounds count")
	f.IntVar(&a.rounds, "rounds", 5, "rounds of the table")
	if err := f.Parse(args); err != nil {
		return a, err
	}
	if f.NArg() > 0 {
		return a, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	if len(a.pages()) > 1 {
		return a, errors.New("give only one of the flags that rewrite a FILE")
	}
	if stores.Of(*nodes) != stores.Redis || stores.IsRedisCluster(*nodes) {
		c.Nodes = []string{*nodes} // its commas separate members
	} else if *nodes != "" {
		c.Nodes = strings.Split(*nodes, ",")
	}
	c.Duration = cmp.Or(c.Duration, a.defaultDuration())
	if a.rounds < 1 {
		return a, fmt.Errorf("%d rounds", a.rounds)
	}
	return a, nil
}

func parseDurations(list string) ([]time.Duration, error) {
	var all []time.Duration
	for text := range strings.SplitSeq(list, ",") {
		d, err := time.ParseDuration(text)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

// defaultDuration is the length of a run without -d.
func (a arguments) defaultDuration() time.Duration {
	switch {
	case a.headline != "", a.calls != "", a.table != "", a.capacity != "":
		return table.Run
	case a.services != "", a.overloads != "", a.semaphores != "":
		return table.ServiceRun
	case a.sets != "":
		return table.SetRun
	case a.stores != "":
		return table.StoreRun
	case a.config.Workload == load.Keep:
		return peers.TTL
	}
	return 4 * time.Second
}

// one carries out one run and prints its result.
func one(ctx context.Context, a arguments, stdout, stderr io.Writer) error {
	r, err := load.Run(ctx, a.config)
	if err != nil {
		return err
	}
	if r.Errors > 0 {
		fmt.Fprintf(stderr, "bench: %d errors, the first: %s\n", r.Errors, r.FirstError)
	}
	if a.json {
		_, err = fmt.Fprintln(stdout, r.JSON())
		return err
	}
	text := strings.NewReplacer(`{`, "", `}`, "", `"`, "", ":", " ", ",", "\n").Replace(r.JSON())
	_, err = fmt.Fprintln(stdout, text)
	return err
}
