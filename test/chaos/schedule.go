package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// severity says what is still promised during a stretch. Exclusion and the order of tokens always are.
type severity int

const (
	// withinPromises faults cost no lease, and all waiters are served.
	withinPromises severity = iota
	// beyondLiveness faults may end leases, and stop all locks.
	beyondLiveness
	// beyondKept faults may also make the store forget kept names.
	beyondKept
)

func (s severity) String() string {
	return [...]string{"within the promises", "beyond liveness", "beyond kept names"}[s]
}

// stretch is a part of a run. Its tracks run side by side, and the nodes recover before the next begins.
type stretch struct {
	severity severity
	tracks   []track
}

// track is so many faults, one after the other. None comes a second time
// before all have come, over all repetitions of the stretch.
type track struct {
	count  int
	faults []fault
}

// injection is one fault, with all that was left to chance.
type injection struct {
	fault
	*run
	// after is the delay before it, and length is how long it lasts, where that is open.
	after  time.Duration
	length time.Duration
	// node is the track's choice of a node, and client of a client. The fault's role may overrule that.
	node   *setup.Node
	client *stage.Client
	random *rand.Rand // for the details
}

// generator draws the injections of one track.
type generator struct {
	track
	random    *rand.Rand
	remaining []fault
}

// next returns the injections for one repetition of the stretch.
func (g *generator) next(r *run, nodes []*setup.Node) (injections []injection) {
	for range g.count {
		if len(g.remaining) == 0 {
			g.remaining = shuffled(g.random, g.faults)
		}
		injections = append(injections, injection{
			fault:  g.remaining[0],
			run:    r,
			after:  between(g.random, 0, r.config.TTL/4),
			length: between(g.random, r.config.TTL/8, r.config.TTL*5/4),
			node:   pick(g.random, nodes),
			client: pick(g.random, r.clients),
			random: rand.New(rand.NewPCG(g.random.Uint64(), 0)),
		})
		g.remaining = g.remaining[1:]
	}
	return injections
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

// schedule yields the stretches by turns and for ever, each as its index with the injections of its tracks.
// The seed chooses the first, so that short runs reach all.
func (r *run) schedule(yield func(int, [][]injection) bool) {
	generators := make([][]*generator, len(r.stretches))
	for i, s := range r.stretches {
		for _, t := range s.tracks {
			generators[i] = append(generators[i], &generator{track: t, random: r.random(fmt.Sprint("stretch ", i), len(generators[i]))})
		}
	}
	random := r.random("nodes", 0)
	for turn := random.IntN(len(r.stretches)); ; turn++ {
		i := turn % len(r.stretches)
		// Tracks get different nodes while there are enough, so that none thaws what another has killed.
		nodes := shuffled(random, r.Nodes)
		var tracks [][]injection
		for j, g := range generators[i] {
			tracks = append(tracks, g.next(r, everyNth(nodes, j%len(nodes), len(generators[i]))))
		}
		if !yield(i, tracks) {
			return
		}
	}
}

func everyNth(nodes []*setup.Node, first, n int) (some []*setup.Node) {
	for i := first; i < len(nodes); i += n {
		some = append(some, nodes[i])
	}
	return some
}

// injectFaults plays the schedule until injecting ends or something fails. Faults that have begun
// by then take their course, and only the end of ctx cuts them short.
func (r *run) injectFaults(ctx, injecting context.Context) error {
	for i, tracks := range r.schedule {
		severity := r.stretches[i].severity
		slowElection, err := r.playStretch(ctx, injecting, severity, tracks)
		label := severity.String()
		if slowElection {
			label += " until a slow election"
		}
		r.played = append(r.played, fmt.Sprintf("%d (%s)", i+1, label))
		if err != nil || injecting.Err() != nil {
			return err
		}
		// The other names are taken at the end only, because their holders would leave little time for faults.
		if err := r.awaitRecovery(ctx, busyName); err != nil || injecting.Err() != nil {
			return err
		}
	}
	return nil
}

// playStretch plays the tracks side by side, and reports whether a slow election has ended the promises early.
func (r *run) playStretch(ctx, injecting context.Context, s severity, tracks [][]injection) (slowElection bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var slow atomic.Bool
	var wg sync.WaitGroup
	if s == withinPromises {
		end := r.Begin(history.Promised, "", "")
		defer end()
		if r.Etcd != nil || r.Ensemble != nil {
			go r.watchElections(ctx, func() {
				slow.Store(true)
				end()
			})
		}
		// In a shorter stretch no waiter could be found to wait for too long.
		wg.Go(func() { stage.Sleep(injecting, r.patience*3/2) })
	}
	for _, injections := range tracks {
		wg.Go(func() {
			for _, in := range injections {
				if !stage.Sleep(injecting, in.after) || ctx.Err() != nil {
					return
				}
				if err := in.inject(ctx, s); err != nil {
					cancel(fmt.Errorf("%s: %w", in.label, err))
					return
				}
			}
		})
	}
	wg.Wait()
	return slow.Load(), context.Cause(ctx)
}

// watchElections calls tooLong when the store has had no leader for half a TTL. It watches until ctx ends.
// Nothing is renewed during an election, and on a busy machine one can take many seconds.
func (r *run) watchElections(ctx context.Context, tooLong func()) {
	for stage.Sleep(ctx, r.config.TTL/12) {
		limited, cancel := context.WithTimeout(ctx, r.config.TTL*5/12)
		_, err := r.leaderIndex(limited)
		cancel()
		if err != nil && ctx.Err() == nil {
			tooLong()
			return
		}
	}
}

// inject applies and records the fault. It returns when the node is back, so a track takes one out at most.
func (in injection) inject(ctx context.Context, s severity) (err error) {
	limited, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	if in.role != nil {
		in.node, err = in.role(limited, in)
		if err != nil {
			return err
		}
	}
	actor := in.node.Name
	if in.target == aClient {
		actor = in.client.Name
	}
	mayForget := !in.keepsData || in.replicated()
	if s == beyondKept && in.target == aServer && mayForget {
		// The loss may come after the fault: a master that is being replaced still keeps names for a moment.
		defer in.Begin(history.Wipe, actor, "may forget kept names")()
	}
	end := in.Begin(history.Fault, actor, in.label)
	err = in.apply(limited, in)
	end()
	// Beyond the promises, faults of the network need not leave the nodes time to recover.
	overlapping := s != withinPromises && in.target == aLink
	if err != nil || in.target == aClient || overlapping {
		return err
	}
	return in.awaitBack(ctx, in.node)
}
