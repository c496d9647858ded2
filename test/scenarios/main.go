// Command scenarios plays the known failures of Redis locks on real servers. Each is played against
// redsync, against this project's lock, and against its best-effort mode. Those on a single server are
// also played with a short max-ttl, and most are played again with a long job that renews its lock:
//
//	go run ./test/scenarios test/scenarios/README.md
//
// It rewrites the marked tables of that page, and draws a timeline of each scenario into
// docs/scenarios. It fails if a fault could not be injected, if the checked lock has broken
// a promise, if an update was lost behind a gate, or if only the short max-ttl has allowed two holders.
//
// scenarios.go lists the scenarios, and script.go has their scripts. These are made of the faults in
// inject.go and the clients' work in job.go. play.go plays one scenario against one lock, outcome.go
// and updates.go judge that, and page.go and picture.go show it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/redlock/test/internal/client"
)

func main() {
	client.Main(otherLocks)
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: scenarios PAGE")
		os.Exit(64)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1], scenarios, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "scenarios:", err)
		os.Exit(1)
	}
}

// lock is what a scenario is played against.
type lock struct {
	name string
	kind client.Kind
	// maxTTL is zero for the default. Otherwise it is also the TTL of the leases.
	maxTTL time.Duration
	// renews is set if A's job outlasts the TTL, so that A must renew its lease during and after the fault.
	renews bool
}

// renewing returns the same lock with a job that must renew it.
func (l lock) renewing() lock {
	l.renews = true
	return l
}

func (l lock) String() string {
	if l.renews {
		return l.name + ", with a long job"
	}
	return l.name
}

var (
	withRedsync = lock{name: "redsync", kind: redsyncKind}
	checked     = lock{name: "Redlock", kind: client.Checked}
	bestEffort  = lock{name: "Redlock, best effort", kind: client.BestEffort}
	shortPause  = lock{name: "Redlock, max-ttl 4 s", kind: client.Checked, maxTTL: 4 * time.Second}

	locks         = []lock{withRedsync, checked, bestEffort, shortPause}
	renewingLocks = []lock{withRedsync.renewing(), checked.renewing(), bestEffort.renewing()}
)

// locks returns those that the scenario is played against. Only a single server gets shortPause, because a failover
// takes too long to hit such a brief lease.
func (s scenario) locks() []lock {
	return slices.DeleteFunc(slices.Concat(locks, renewingLocks), func(l lock) bool {
		return l == shortPause && !s.servers.single || l.renews && !s.hasLongJob()
	})
}

// result has the outcomes of one scenario.
type result struct {
	scenario
	outcomes []outcome // in the order of scenario.locks
}

func (r result) outcomeOf(l lock) (_ outcome, played bool) {
	i := slices.IndexFunc(r.outcomes, func(o outcome) bool { return o.lock == l })
	if i < 0 {
		return outcome{}, false
	}
	return r.outcomes[i], true
}

// check returns the reasons why this result fails the run.
func (r result) check() error {
	var errs []error
	for _, o := range r.outcomes {
		for _, v := range o.brokenPromises() {
			errs = append(errs, fmt.Errorf("%s: %s has broken a promise: %v", r.title, o.lock, v))
		}
		if o.gated.lost > 0 {
			errs = append(errs, fmt.Errorf("%s: %s has lost %v updates behind a gate", r.title, o.lock, o.gated))
		}
	}
	// The promises alone would excuse this in a scenario with mayOverlap.
	usual, _ := r.outcomeOf(checked)
	if short, played := r.outcomeOf(shortPause); played && short.hasTwoHolders() && !usual.hasTwoHolders() {
		errs = append(errs, fmt.Errorf("%s: %s has two holders, but the default max-ttl has not", r.title, shortPause.name))
	}
	return errors.Join(errs...)
}

// run plays the scenarios, and writes the page and its pictures.
func run(ctx context.Context, path string, scenarios []scenario, progress io.Writer) error {
	page, err := readPage(path) // fail early, because the scenarios take minutes
	if err != nil {
		return err
	}
	results, err := playAll(ctx, scenarios, progress)
	if err != nil {
		return err
	}
	errs := []error{page.write(results)}
	for _, r := range results {
		errs = append(errs, r.check())
	}
	return errors.Join(errs...)
}

// playsAtOnce limits the number of concurrent plays. Two processors can handle this many, because a play mostly
// waits.
const playsAtOnce = 9

// playAll plays each scenario against each of its locks, on servers of its own.
func playAll(ctx context.Context, scenarios []scenario, progress io.Writer) ([]result, error) {
	logger := log.New(progress, "", 0)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(playsAtOnce)
	results := make([]result, len(scenarios))
	for i, s := range slices.Backward(scenarios) { // the last ones take longest
		results[i] = result{s, make([]outcome, len(s.locks()))}
		for j, l := range s.locks() {
			group.Go(func() error {
				o, err := s.playUntilValid(ctx, l, logger)
				if err != nil {
					return fmt.Errorf("%s: %s: %w", s.title, l, err)
				}
				results[i].outcomes[j] = o
				logger.Printf("%s: %s: %s; longest time without a lock: %.1f s", s.title, l, o.safety(), o.outage.Len().Seconds())
				return nil
			})
		}
	}
	return results, group.Wait()
}
