package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/redlock/faults/internal/history"
	"example.com/redlock/faults/internal/setup"
	"example.com/redlock/faults/internal/stage"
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

// stretch is a part of a run. Its tracks run side by side, and the nodes recover before the next begins.
type stretch struct {
	severity severity
	tracks   []track
}

// track is so many faults, one after the other. They are dealt like cards: none comes a second time
// before all have come, over all repetitions of the stretch.
type track struct {
	count  int
	faults []fault
}

// blow is one fault, with all that was left to chance.
type blow struct {
	fault
	*run
	// after is the pause before it, and length is how long it lasts, where that is open.
	after  time.Duration
	length time.Duration
	// node is the track's choice of a node, and client of a client. The fault's role may overrule that.
	node   *setup.Node
	client *stage.Client
	random *rand.Rand // for the details
}

// dealer draws the blows of one track.
type dealer struct {
	track
	random *rand.Rand
	deck   []fault
}

// deal returns the blows for one repetition of the stretch.
func (d *dealer) deal(r *run, nodes []*setup.Node) (blows []blow) {
	for range d.count {
		if len(d.deck) == 0 {
			d.deck = shuffled(d.random, d.faults)
		}
		blows = append(blows, blow{
			fault:  d.deck[0],
			run:    r,
			after:  between(d.random, 0, r.config.TTL/4),
			length: between(d.random, r.config.TTL/8, r.config.TTL*5/4),
			node:   pick(d.random, nodes),
			client: pick(d.random, r.clients),
			random: rand.New(rand.NewPCG(d.random.Uint64(), 0)),
		})
		d.deck = d.deck[1:]
	}
	return blows
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

// schedule yields the stretches by turns and for ever, each with the blows of its tracks.
func (r *run) schedule(yield func(severity, [][]blow) bool) {
	dealers := make([][]*dealer, len(r.stretches))
	for i, s := range r.stretches {
		for _, t := range s.tracks {
			dealers[i] = append(dealers[i], &dealer{track: t, random: r.random(fmt.Sprint("stretch ", i), len(dealers[i]))})
		}
	}
	random := r.random("nodes", 0)
	for turn := 0; ; turn++ {
		i := turn % len(r.stretches)
		// Tracks get different nodes while there are enough, so that none thaws what another has killed.
		nodes := shuffled(random, r.Nodes)
		var tracks [][]blow
		for j, d := range dealers[i] {
			tracks = append(tracks, d.deal(r, everyNth(nodes, j%len(nodes), len(dealers[i]))))
		}
		if !yield(r.stretches[i].severity, tracks) {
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

// injectFaults plays the schedule until ctx ends or something fails.
func (r *run) injectFaults(ctx context.Context) error {
	for severity, tracks := range r.schedule {
		if err := errors.Join(ctx.Err(), r.awaitRecovery(ctx)); err != nil {
			return err
		}
		if err := r.playStretch(ctx, severity, tracks); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) playStretch(ctx context.Context, s severity, tracks [][]blow) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	if s == withinPromises {
		end := r.Begin(history.Promised, "", "")
		defer end()
		if r.Etcd != nil || r.Ensemble != nil {
			go r.watchElections(ctx, end)
		}
		// In a shorter stretch no waiter could be found to wait for too long.
		wg.Go(func() { sleep(ctx, r.patience*3/2) })
	}
	for _, blows := range tracks {
		wg.Go(func() {
			for _, b := range blows {
				if err := b.strike(ctx, s); err != nil {
					cancel(fmt.Errorf("%s: %w", b.label, err))
					return
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// watchElections calls tooLong when the store has had no leader for half a TTL, or ctx has ended.
// Nothing is renewed during an election, and on a busy machine one can take many seconds.
func (r *run) watchElections(ctx context.Context, tooLong func()) {
	defer tooLong()
	for sleep(ctx, r.config.TTL/12) {
		limited, cancel := context.WithTimeout(ctx, r.config.TTL*5/12)
		_, err := r.leaderIndex(limited)
		cancel()
		if err != nil {
			return
		}
	}
}

// strike injects and records the fault. It returns when the node is back, so a track takes one out at most.
func (b blow) strike(ctx context.Context, s severity) (err error) {
	if !sleep(ctx, b.after) {
		return ctx.Err()
	}
	limited, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	if b.role != nil {
		b.node, err = b.role(limited, b)
		if err != nil {
			return err
		}
	}
	actor := b.node.Name
	if b.target == aClient {
		actor = b.client.Name
	}
	if s == beyondKept && b.target == aServer {
		// The loss may come after the fault: a master that is being replaced still keeps names for a moment.
		defer b.Begin(history.Wipe, actor, "may forget kept names")()
	}
	end := b.Begin(history.Fault, actor, b.label)
	err = b.inject(limited, b)
	end()
	// Beyond the promises, faults of the network need not leave the nodes time to recover.
	overlapping := s != withinPromises && b.target == aLink
	if err != nil || b.target == aClient || overlapping {
		return err
	}
	return b.awaitBack(ctx, b.node)
}
