package load

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"sync"
	"time"

	"example.com/redlock/test/bench/internal/hist"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
)

// workerEnv makes a process a worker: the program starts itself again with it.
const workerEnv = "REDLOCK_BENCH_WORKER"

// task is what a worker is told, as the first line of its standard input.
type task struct {
	Config Config
	Nodes  []string
	Own    bool
	// Run makes the names of this run its own, and Proc those of this process.
	Run  string
	Proc int
	// Arbiter is the file in which holders are counted.
	Arbiter string
}

func (t task) settings() peers.Settings {
	return peers.Settings{
		Nodes: t.Nodes, Own: t.Own, Goroutines: t.Config.C, Latency: t.Config.Latency, BestEffort: t.Config.BestEffort,
		Slots: t.Config.Slots, Deadlines: t.Config.hasRequests(),
	}
}

// report is what a worker found, as the last line of its standard output.
type report struct {
	Cycles       []int64 // by goroutine
	Lock, Unlock hist.Hist
	Errors       int64
	FirstError   string
	Overlaps     int64
	// Cores, Memory (in bytes) and Lost are those of Holding.
	Cores, Memory float64
	Lost          int64
	// Requests counts all requests. Arrived and Missed count those that began, and those that failed
	// or ran out of time, after the load had settled.
	Requests, Arrived, Missed int64
	// Only the first process reports a Capacity.
	Capacity float64
	// Took is how long the callers of FanOut, or of a Call, needed.
	Took time.Duration
}

// IsWorker tells whether this process was started to be a worker. Then it is to
// do nothing but exit with what Work returns.
func IsWorker() bool { return os.Getenv(workerEnv) != "" }

// Work carries out one task: it warms up, prepares, measures, and reports. Between these
// steps it writes an empty line, and waits for a line that says go. It ends at
// once when its standard input does, so that it does not outlive who started it.
func Work() int {
	if err := work(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench worker:", err)
		return 1
	}
	return 0
}

func work(in io.Reader, out io.Writer) error {
	r := bufio.NewReader(in)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return err
	}
	var t task
	if err := json.Unmarshal(line, &t); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w, err := newWorker(ctx, t)
	if err != nil {
		return err
	}
	w.warmUp(ctx)
	w.takeLeases(ctx)
	resume := make(chan struct{}, 1)
	go func() {
		defer close(resume)
		defer cancel()
		for lines := bufio.NewScanner(r); lines.Scan(); {
			resume <- struct{}{}
		}
	}()
	if err := awaitRunner(out, resume); err != nil {
		return err
	}
	if err := w.prepare(ctx); err != nil {
		return err
	}
	if err := awaitRunner(out, resume); err != nil {
		return err
	}
	measured, err := w.profile(ctx)
	if err != nil {
		return err
	}
	if err := awaitRunner(out, resume); err != nil {
		return err
	}
	w.releaseLeases(ctx, &measured)
	found, err := json.Marshal(measured)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(out, "%s\n", found); err != nil {
		return err
	}
	if measured.Lost > 0 {
		return nil // an overloaded peer may fail to close, which would discard the report
	}
	return w.close()
}

// awaitRunner tells the runner that the worker waits, and returns when the runner lets it continue.
func awaitRunner(out io.Writer, resume <-chan struct{}) error {
	if _, err := fmt.Fprintln(out); err != nil {
		return err
	}
	if _, open := <-resume; !open {
		return io.ErrUnexpectedEOF
	}
	return nil
}

type worker struct {
	task
	peer    peers.Peer
	arbiter *arbiter
	leases  []lease // of Keep
	// Only the first process probes the capacity and has neighbours.
	probed     report
	neighbours neighbours
}

// openWithin bounds what a peer may need to begin.
const openWithin = 20 * time.Second

func newWorker(ctx context.Context, t task) (*worker, error) {
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	a, err := openArbiter(t.Arbiter, t.Config.holders())
	if err != nil {
		return nil, err
	}
	s := t.settings()
	if t.Config.Workload == First {
		return &worker{task: t, peer: &unopened{name: t.Config.Peer, settings: s}, arbiter: a}, nil
	}
	p, err := peers.Open(ctx, t.Config.Peer, s)
	if err != nil {
		return nil, errors.Join(err, a.close())
	}
	return &worker{task: t, peer: p, arbiter: a, neighbours: neighbours{task: t}}, nil
}

func (w *worker) close() error {
	return errors.Join(w.neighbours.stop(), w.peer.Close(), w.arbiter.close())
}

// warmUpFor is how long connections are opened and caches filled, with names
// that nobody contends for. A shorter measurement has a warm-up of its own length.
const warmUpFor = 300 * time.Millisecond

func (w *worker) warmUp(ctx context.Context) {
	if w.Config.Workload == First {
		return
	}
	kind := "warm-up"
	if w.Config.Store == stores.ZooKeeper {
		kind = "solo" // the first lock of a name creates its parents
	}
	d := min(warmUpFor, w.Config.Duration)
	if w.Config.Call != "" {
		w.calls(ctx, kind, d)
		return
	}
	// The last calls get time to finish: pgx closes the connection of a call that is cut off.
	ctx, cancel := context.WithTimeout(ctx, 2*d)
	defer cancel()
	w.all(ctx, d, func(_ context.Context, g int, r *report) {
		w.cycle(ctx, w.names(kind, g), 0, nil, r)
	})
}

// prepare does what the first process must do while the others are idle, and the server's work is not counted.
func (w *worker) prepare(ctx context.Context) error {
	if w.Proc > 0 {
		return nil
	}
	if w.Config.hasCapacity() {
		w.probed = w.probe(ctx)
	}
	return w.startNeighbours(ctx)
}

// profile measures, under the profiler if that is asked of this process.
func (w *worker) profile(ctx context.Context) (report, error) {
	if w.Config.CPUProfile == "" || w.Proc > 0 {
		return w.measure(ctx), nil
	}
	f, err := os.Create(w.Config.CPUProfile)
	if err != nil {
		return report{}, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return report{}, errors.Join(err, f.Close())
	}
	r := w.measure(ctx)
	pprof.StopCPUProfile()
	return r, f.Close()
}

func (w *worker) measure(ctx context.Context) report {
	c := w.Config
	switch c.Workload {
	case Keep:
		return w.keep(ctx)
	case First:
		return w.first(ctx)
	case FanOut:
		return w.fanOut(ctx)
	case Arrivals, Refusals:
		return w.arrivals(ctx)
	}
	if c.Call != "" {
		return w.calls(ctx, "solo", c.Duration)
	}
	shared := w.itemNames(onlyItem)
	return w.all(ctx, c.Duration, func(ctx context.Context, g int, r *report) {
		if c.Workload == Hot {
			w.cycle(ctx, shared, c.Hold, w.arbiter, r)
			_ = idle(ctx, c.Work) // it only ends early with the run
		} else {
			w.cycle(ctx, w.names("solo", g), c.Hold, nil, r)
		}
	})
}

// idle stands for work that uses no processor. It returns an error if ctx has ended.
func idle(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// all runs cycle in all goroutines, again and again for the given time, and
// puts together what they found.
func (w *worker) all(ctx context.Context, d time.Duration, cycle func(context.Context, int, *report)) report {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	parts := make([]report, w.Config.C)
	var wg sync.WaitGroup
	for g := range parts {
		parts[g].Cycles = make([]int64, 1)
		wg.Go(func() {
			for ctx.Err() == nil {
				cycle(ctx, g, &parts[g])
			}
		})
	}
	wg.Wait()
	var sum report
	for i := range parts {
		sum.add(&parts[i])
	}
	return sum
}

func (r *report) add(part *report) {
	r.Cycles = append(r.Cycles, part.Cycles...)
	r.Lock.Merge(&part.Lock)
	r.Unlock.Merge(&part.Unlock)
	r.Errors += part.Errors
	r.Cores += part.Cores
	r.Memory += part.Memory
	r.Lost += part.Lost
	r.Took = max(r.Took, part.Took)
	r.Requests += part.Requests
	r.Missed += part.Missed
	r.Arrived += part.Arrived
	r.Capacity += part.Capacity
	r.Overlaps += part.Overlaps
	if r.FirstError == "" {
		r.FirstError = part.FirstError
	}
}

// errorBackoff keeps a peer that fails at once from failing a million times.
const errorBackoff = time.Millisecond

var errOrder = errors.New("a token that is not larger than the last holder's")

// cycle takes, holds and gives back one lock, or one batch. ctx ends with the
// run; what it cuts off is no error, and no cycle.
func (w *worker) cycle(ctx context.Context, names []string, holdFor time.Duration, a *arbiter, r *report) {
	asked := time.Now()
	held, err := w.peer.Lock(ctx, names)
	locked := time.Now()
	if err != nil {
		if cutOff(ctx) {
			r.Lock.AtLeast(locked.Sub(asked))
			return
		}
		r.failed(err)
		time.Sleep(errorBackoff)
		return
	}
	if a != nil {
		r.enter(a, 0, held.Token)
	}
	if holdFor > 0 {
		hold(holdFor)
	}
	if a != nil {
		a.leave(0)
	}
	unlockCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.UnlockWithin)
	defer cancel()
	giving := time.Now()
	err = held.Unlock(unlockCtx)
	r.Lock.Add(locked.Sub(asked))
	if err != nil {
		r.failed(err)
		return
	}
	r.Unlock.Add(time.Since(giving))
	r.Cycles[0] += int64(len(names))
}

// cutOff reports whether the time of a call is over. A server that was told the deadline may act on
// it before ctx does.
func cutOff(ctx context.Context) bool {
	end, _ := ctx.Deadline()
	return ctx.Err() != nil || time.Now().After(end)
}

// enter tells the arbiter of a new holder, and counts what is wrong with it.
func (r *report) enter(a *arbiter, item int, token uint64) {
	if a.enter(item) {
		r.Overlaps++
	}
	if !a.inOrder(item, token) {
		r.failed(errOrder)
	}
}

func (r *report) failed(err error) {
	r.Errors++
	if r.FirstError == "" {
		r.FirstError = err.Error()
	}
}

// names are those of goroutine g, as many as a batch has.
func (w *worker) names(kind string, g int) []string {
	names := make([]string, w.Config.Batch)
	for i := range names {
		names[i] = w.name(fmt.Sprintf("%s/%d/%d", kind, w.Proc, g), i)
	}
	return names
}

func (w *worker) name(kind string, i int) string {
	return fmt.Sprintf("bench/%s/%s/%d", w.Run, kind, i)
}
