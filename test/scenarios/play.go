package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/stage"
)

// play is one run of a scenario against one lock implementation, on dedicated servers.
type play struct {
	*stage.Stage
	timing
	config client.Config
	a      *stage.Client
	b      *stage.Client
	// bystander keeps acquiring unrelated locks to measure availability. Only server faults affect it.
	bystander *stage.Client
}

// errStalled means that the machine stalled for so long that the timing of a play is meaningless.
var errStalled = errors.New("the machine stood still")

const tries = 3

// playUntilValid plays the scenario, and retries a few times if the fault was missed or the machine stalled. It
// never retries because of the outcome.
func (s scenario) playUntilValid(ctx context.Context, l lock, logger *log.Logger) (outcome, error) {
	for try := 1; ; try++ {
		o, err := s.play(ctx, l)
		if err == nil && len(o.brokenPromises()) == 0 {
			err = o.checkStalls()
		}
		inconclusive := errors.Is(err, errMissed) || errors.Is(err, errStalled)
		if !inconclusive || try == tries {
			return o, err
		}
		logger.Printf("%s: %s: once more, because %v", s.title, l, err)
	}
}

func (s scenario) play(ctx context.Context, l lock) (_ outcome, err error) {
	p, err := newPlay(ctx, s.servers, l)
	if err != nil {
		return outcome{}, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if l.kind == client.Checked {
		stopWatching, watchErr := p.watchVotes(ctx)
		if watchErr != nil {
			return outcome{}, watchErr
		}
		defer func() { err = errors.Join(err, stopWatching()) }()
	}
	stop := func() error { return nil }
	if !s.unwatched {
		stop = repeat(ctx, func(ctx context.Context) error { return takeOther(ctx, p.bystander) })
	}
	stage.Sleep(ctx, p.step) // lets the clients connect to all nodes
	scriptErr := s.script(p, ctx)
	scriptErr = errors.Join(scriptErr, stop(), ctx.Err())
	h, err := p.History()
	if err != nil {
		return outcome{}, errors.Join(scriptErr, err)
	}
	if scriptErr != nil {
		return outcome{}, s.preferViolation(scriptErr, l, h)
	}
	o, err := s.judge(l, h)
	if err != nil {
		return outcome{}, s.preferViolation(err, l, h)
	}
	return o, nil
}

// preferViolation returns an error for a promise that the lock has broken in h, or err if there is none. A lost
// lease makes the script miss its fault, and returning errMissed would cause a retry that hides the loss.
func (s scenario) preferViolation(err error, l lock, h history.History) error {
	o := outcome{lock: l, mayOverlap: s.mayOverlap, violations: history.Check(h, unlimited).Violations}
	for _, v := range o.brokenPromises() {
		if v.Rule != history.Evidence {
			return fmt.Errorf("a promise is broken: %v. Then: %s", v, err.Error())
		}
	}
	return err
}

// starting serialises the startup of plays, because starting many at once would stall the running ones.
var starting sync.Mutex

// newPlay starts the servers and clients, and returns once each client has acquired and released a lock.
func newPlay(ctx context.Context, s servers, l lock) (*play, error) {
	starting.Lock()
	defer starting.Unlock()
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	started, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	st, err := stage.New(started)
	if err != nil {
		return nil, err
	}
	t := l.timing()
	p := &play{Stage: st, timing: t, config: client.Config{Kind: l.kind, TTL: t.ttl, MaxTTL: l.maxTTL}}
	if err := p.startClients(ctx); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// These are the names of the clients whose calls the outcome singles out.
const (
	holderName    = "client A"
	bystanderName = "bystander"
)

func (p *play) startClients(ctx context.Context) error {
	if err := p.Init(ctx, p.config); err != nil {
		return err
	}
	var clients []*stage.Client
	for _, name := range []string{holderName, "client B", bystanderName} {
		c, err := p.StartClient(name, p.config)
		if err != nil {
			return err
		}
		if err := takeOther(ctx, c); err != nil {
			return fmt.Errorf("the first lock of %s: %w", name, err)
		}
		clients = append(clients, c)
	}
	p.a = clients[0]
	p.b = clients[1]
	p.bystander = clients[2]
	return nil
}
