package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/peers"
)

// CallRun is the Config.Call that runs `true` under a lock with the command.
const CallRun = "run"

// callDeadline is the time that each call has, as in the manual's HTTP handler.
const callDeadline = 5 * time.Second

func (c *Config) checkCall() error {
	kinds := append(peers.CallKinds(), CallRun)
	switch {
	case c.Call == "":
	case !slices.Contains(kinds, c.Call):
		return fmt.Errorf("no call %q: there are %s", c.Call, strings.Join(kinds, ", "))
	case c.Workload != Solo || c.Hold > 0 || c.Slots > 0:
		return errors.New("-call is for solo, without -hold and -slots")
	case c.Call != peers.CallDo && c.Peer != "redlock":
		return fmt.Errorf("only redlock has the call %s", c.Call)
	case c.Batch > 1 && c.Call != peers.CallDoAll:
		return fmt.Errorf("the only -call with a -batch is %s", peers.CallDoAll)
	}
	return nil
}

// calls repeats Config.Call for the time d, on names of this kind.
func (w *worker) calls(ctx context.Context, kind string, d time.Duration) report {
	if w.Config.Call != CallRun {
		return w.repeat(ctx, kind, d, peers.CallOf(w.peer, w.Config.Call))
	}
	// An empty file keeps the command from reading the user's settings, which may name other servers.
	settings, err := os.CreateTemp("", "redlock-bench-")
	if err != nil {
		r := report{Cycles: make([]int64, w.Config.C)}
		r.failed(err)
		return r
	}
	defer os.Remove(settings.Name())
	defer settings.Close()
	return w.repeat(ctx, kind, d, func(ctx context.Context, names []string) error {
		cmd := exec.CommandContext(ctx, cmp.Or(w.Config.Command, Redlock), "--config", settings.Name(), "run", names[0], "--", "true")
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "REDLOCK_NODES=" + strings.Join(w.Nodes, ",")}
		return runToEnd(cmd)
	})
}

// repeat makes each goroutine repeat call on its own names. Each call has a context with a deadline of its own,
// as a request has, and the end of the run does not cut it off.
func (w *worker) repeat(ctx context.Context, kind string, d time.Duration, call peers.Call) report {
	names := make([][]string, w.Config.C)
	for g := range names {
		names[g] = w.names(kind, g)
	}
	began := time.Now()
	found := w.all(ctx, d, func(_ context.Context, g int, r *report) {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		defer cancel()
		called := time.Now()
		if err := call(ctx, names[g]); err != nil {
			r.failed(err)
			time.Sleep(errorBackoff)
			return
		}
		r.Lock.Add(time.Since(called))
		r.Cycles[0]++
	})
	found.Took = time.Since(began)
	return found
}
