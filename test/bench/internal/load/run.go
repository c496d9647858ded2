package load

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/bench/internal/hist"
	"example.com/redlock/test/bench/internal/stores"
	"example.com/redlock/test/internal/setup"
)

// Run carries out one run: it starts what c asks for, ends it again, and
// returns what was measured.
func Run(ctx context.Context, c Config) (Result, error) {
	if err := c.Check(); err != nil {
		return Result{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends workers that still run
	r, err := startRunner(ctx, c)
	if err != nil {
		return Result{}, errors.Join(err, r.stop())
	}
	reports, err := r.measure(ctx)
	if err := errors.Join(err, r.stop()); err != nil {
		return Result{}, err
	}
	return c.result(r.nodes(), reports, r.node), nil
}

// runner has the servers, proxies and workers of one run.
type runner struct {
	config  Config
	servers *stores.Servers // nil if the nodes were given
	proxies faultproxy.Network
	urls    []string // as the workers see the nodes
	arbiter string
	workers []*process
	node    readings // of the last node
}

// startRunner starts servers, proxies and workers. What it returns is to be stopped
// also after an error.
func startRunner(ctx context.Context, c Config) (*runner, error) {
	r := &runner{config: c, urls: slices.Clone(c.Nodes)}
	if len(r.urls) == 0 {
		if err := r.startServers(ctx); err != nil {
			return r, err
		}
	}
	var err error
	if c.Latency > 0 {
		r.urls, r.proxies, err = stores.Far(r.urls, c.Latency)
		if err != nil {
			return r, err
		}
	}
	if err := r.read(ctx, &r.node.blank); err != nil {
		return r, err
	}
	r.arbiter, err = newArbiterFile()
	if err != nil {
		return r, err
	}
	run := rand.Text()
	for i := range c.Procs {
		t := task{Config: c, Nodes: r.urls, Own: len(c.Nodes) == 0, Run: run, Proc: i, Arbiter: r.arbiter}
		w, err := startWorker(ctx, t)
		if err != nil {
			return r, err
		}
		r.workers = append(r.workers, w)
	}
	return r, nil
}

func (r *runner) startServers(ctx context.Context) (err error) {
	r.servers, err = stores.Start(ctx, r.config.Store, r.config.N, r.config.Policy)
	if err == nil {
		r.urls = slices.Clone(r.servers.URLs)
	}
	return err
}

// frozen returns the servers that stand still during the measurement.
func (r *runner) frozen() []*setup.Node {
	if r.servers == nil {
		return nil
	}
	return r.servers.Nodes[:r.config.Freeze]
}

// nodes is the number of servers.
func (r *runner) nodes() int {
	if r.config.Store != stores.Redis || r.config.onCluster() {
		return len(stores.Addrs(r.urls[0]))
	}
	return len(r.urls)
}

// measure lets all workers begin at the same time, once all are warm, and returns what they report.
func (r *runner) measure(ctx context.Context) ([]report, error) {
	if err := r.awaitWorkers(); err != nil {
		return nil, err
	}
	for _, server := range r.frozen() {
		if err := server.Freeze(); err != nil {
			return nil, err
		}
	}
	if err := r.resume(); err != nil { // the first worker prepares
		return nil, err
	}
	if err := r.awaitWorkers(); err != nil {
		return nil, err
	}
	if err := r.readAndResume(ctx, &r.node.before); err != nil {
		return nil, err
	}
	if err := r.awaitWorkers(); err != nil {
		return nil, err
	}
	if err := r.readAndResume(ctx, &r.node.after); err != nil {
		return nil, err
	}
	reports, err := r.reports()
	if err != nil {
		return nil, err
	}
	// Nodes come back before the workers say good-bye to them.
	for _, server := range r.frozen() {
		if err := server.Thaw(); err != nil {
			return nil, err
		}
	}
	for _, w := range r.workers {
		if err := w.end(); err != nil {
			return nil, err
		}
	}
	return reports, cmp.Or(ctx.Err(), r.read(ctx, &r.node.left))
}

// awaitWorkers returns once all workers are waiting for their next step.
func (r *runner) awaitWorkers() error {
	for _, w := range r.workers {
		if _, err := w.line(); err != nil {
			return err
		}
	}
	return nil
}

// readAndResume reads the node's statistics, and lets the waiting workers continue.
func (r *runner) readAndResume(ctx context.Context, into *statistics) error {
	if err := r.read(ctx, into); err != nil {
		return err
	}
	return r.resume()
}

func (r *runner) resume() error {
	for _, w := range r.workers {
		if _, err := fmt.Fprintln(w.in, "go"); err != nil {
			return err
		}
	}
	return nil
}

// read asks the last node, which is the last to be frozen.
func (r *runner) read(ctx context.Context, into *statistics) (err error) {
	if r.config.Store != stores.Redis || r.config.onCluster() || r.config.Freeze == len(r.urls) {
		return nil
	}
	*into, err = readStatistics(ctx, r.urls[len(r.urls)-1])
	return err
}

func (r *runner) reports() ([]report, error) {
	var reports []report
	for _, w := range r.workers {
		line, err := w.line()
		if err != nil {
			return nil, err
		}
		var got report
		if err := json.Unmarshal(line, &got); err != nil {
			return nil, err
		}
		reports = append(reports, got)
	}
	return reports, nil
}

func (r *runner) stop() error {
	for _, w := range r.workers {
		w.kill()
	}
	errs := []error{r.proxies.Close()}
	if r.servers != nil {
		errs = append(errs, r.servers.Stop())
	}
	if r.arbiter != "" {
		errs = append(errs, os.Remove(r.arbiter))
	}
	return errors.Join(errs...)
}

// process is a worker in a process of its own.
type process struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	waited bool
}

func startWorker(ctx context.Context, t task) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), workerEnv+"=1")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, in: in, out: bufio.NewReader(out)}
	line, err := json.Marshal(t)
	if err == nil {
		_, err = in.Write(append(line, '\n'))
	}
	if err != nil {
		p.kill()
		return nil, err
	}
	return p, nil
}

func (p *process) line() ([]byte, error) {
	line, err := p.out.ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("a worker ended before its time: %w", err)
	}
	return line, nil
}

// endWithin is how long a peer may take to close.
const endWithin = 20 * time.Second

func (p *process) end() error {
	late := time.AfterFunc(endWithin, func() { _ = p.cmd.Process.Kill() })
	defer late.Stop()
	p.waited = true
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("worker: %w", err)
	}
	return nil
}

// kill ends a worker that has not ended by itself.
func (p *process) kill() {
	if p.waited {
		return
	}
	p.waited = true
	_ = p.cmd.Process.Kill() // it may have ended just now
	_ = p.cmd.Wait()         // killed
}

// result puts together what the workers of all processes reported.
func (c Config) result(nodes int, reports []report, node readings) Result {
	var sum report
	for i := range reports {
		sum.add(&reports[i])
	}
	r := Result{
		Peer: c.Peer, Workload: c.Workload, Nodes: nodes, C: c.C, Procs: c.Procs, HoldUs: c.Hold.Microseconds(),
		WorkerMin: slices.Min(sum.Cycles), WorkerMax: slices.Max(sum.Cycles),
		Errors: sum.Errors, Overlaps: sum.Overlaps, FirstError: sum.FirstError,
	}
	if c.Workload == Keep {
		r.Holding = &Holding{
			Leases: c.Leases * c.Procs, Cores: math.Round(sum.Cores*1000) / 1000, MemoryMB: math.Round(sum.Memory / 1e6), Lost: sum.Lost,
		}
	}
	cycles := int64(0)
	for _, n := range sum.Cycles {
		cycles += n
	}
	seconds := cmp.Or(sum.Took, c.Duration).Seconds()
	r.CyclesPerS = float64(int64(float64(cycles)/seconds*10)) / 10
	if c.hasRequests() {
		arrived := float64(sum.Arrived) / seconds
		if c.Workload == FanOut {
			arrived = 0
		}
		r.Serving = serving(r.CyclesPerS, arrived, sum.Capacity)
		r.Served = math.Round(per(float64(cycles), float64(cycles+sum.Missed))*1000) / 1000
		r.CommandsPerRequest = math.Round(per(node.after.commands-node.before.commands, float64(sum.Requests))*10) / 10
	}
	r.Server = node.cost(cycles, c.Leases*c.Procs)
	for _, p := range []struct {
		to      *float64
		from    *hist.Hist
		percent float64
	}{
		{&r.LockP50Us, &sum.Lock, 50}, {&r.LockP99Us, &sum.Lock, 99},
		{&r.UnlockP50Us, &sum.Unlock, 50}, {&r.UnlockP99Us, &sum.Unlock, 99},
	} {
		*p.to = micros(p.from.Percentile(p.percent))
	}
	r.LockMaxUs = micros(sum.Lock.Max())
	return r
}

// serving compares three rates of requests. A workload may lack one of the last two, which is then 0.
func serving(finished, arrived, capacity float64) *Serving {
	possible := cmp.Or(min(arrived, capacity), arrived, capacity)
	return &Serving{
		ArrivedPerS: math.Round(arrived*10) / 10, CapacityPerS: math.Round(capacity*10) / 10,
		Share: math.Round(per(finished, possible)*1000) / 1000,
	}
}
