// Command chaos runs client processes on real servers under seeded random faults, and checks that the
// lock keeps its promises. test/chaos/README.md says how to use it.
//
// plans.go says which faults each set-up gets, and fault.go and the files beside it carry them out.
// schedule.go draws them from the seed. workload.go is what the clients do meanwhile. run.go is the
// run of one set-up, and result.go reports it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/client"
)

// The exit codes.
const (
	exitPassed = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	client.Main(nil)
	testaid.IgnoreStoreSettings()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	code := command(ctx, os.Args[1:], os.Stdout)
	stop()
	os.Exit(code)
}

// options are the flags.
type options struct {
	setups    string
	seed      uint64
	length    time.Duration
	parallel  int
	dir       string
	partition bool
}

func parse(args []string, out io.Writer) (o options, err error) {
	flags := flag.NewFlagSet("chaos", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.StringVar(&o.setups, "setup", "", "the set-ups, separated by commas (default all): "+planNames(plans()))
	flags.BoolVar(&o.partition, "partition", false, "use the set-ups with real partitions instead, which need root: "+planNames(partitionPlans()))
	flags.Uint64Var(&o.seed, "seed", 0, "a whole number that chooses the faults (default a random one)")
	flags.DurationVar(&o.length, "time", fullLength, "how long to inject faults into each set-up, such as 10s; start-up and recovery take extra time")
	flags.IntVar(&o.parallel, "parallel", 4, "how many set-ups run at once; 0 is all")
	flags.StringVar(&o.dir, "out", "bin/chaos", "the folder for the history, the timeline and the server logs of a run that fails")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case flags.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.length <= 0:
		err = fmt.Errorf("the time %v is not positive", o.length)
	case o.parallel < 0:
		err = fmt.Errorf("%d set-ups cannot run at once", o.parallel)
	}
	if err != nil {
		fmt.Fprintln(out, err)
	}
	if o.seed == 0 {
		o.seed = 1 + rand.Uint64N(1e9)
	}
	return o, err
}

func command(ctx context.Context, args []string, out io.Writer) int {
	o, err := parse(args, out)
	if errors.Is(err, flag.ErrHelp) {
		return exitPassed
	}
	if err != nil {
		return exitUsage
	}
	all := plans()
	if o.partition {
		all = partitionPlans()
	}
	chosen, err := choosePlans(all, o.setups, out)
	if err != nil {
		fmt.Fprintln(out, err)
		return exitUsage
	}
	fmt.Fprintf(out, "seed %d, %v for each set-up. To repeat: %s\n", o.seed, o.length, o.repeat(o.setups))
	failed := runAll(ctx, chosen, o, out)
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(out, "interrupted")
	case failed > 0:
		fmt.Fprintf(out, "%d of %d set-ups failed\n", failed, len(chosen))
	default:
		return exitPassed
	}
	return exitFailed
}

// repeat returns the command line that gives these set-ups the same faults again.
func (o options) repeat(setups string) string {
	line := fmt.Sprintf("make chaos SEED=%d TIME=%v", o.seed, o.length)
	if o.partition {
		line += " PARTITION=1"
	}
	if setups != "" {
		line += " SETUP=" + setups
	}
	return line
}

// runAll runs and reports the plans, and returns how many have failed.
func runAll(ctx context.Context, plans []plan, o options, out io.Writer) (failed int) {
	queue := make(chan plan, len(plans))
	for _, p := range plans {
		queue <- p
	}
	close(queue)
	runners := o.parallel
	if runners == 0 {
		runners = len(plans)
	}
	var mu sync.Mutex // guards out and failed
	var wg sync.WaitGroup
	for range min(runners, len(plans)) {
		wg.Go(func() {
			for p := range queue {
				if ctx.Err() != nil {
					return
				}
				r := p.run(ctx, o.seed, o.length)
				mu.Lock()
				if !r.publish(o, out) {
					failed++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return failed
}
