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

// play is one scenario against one lock, on servers of its own.
type play struct {
	*stage.Stage
	config client.Config
	a      *stage.Client
	b      *stage.Client
	// bystander takes another lock all the time. It suffers only from the faults of servers.
	bystander *stage.Client
}

// errStalled says that the machine stood still for so long that the times of a play mean nothing.
var errStalled = errors.New("the machine stood still")

const (
	maxStall = step
	tries    = 3
)

// playUntilValid repeats a play that proves nothing. It never repeats one for its outcome.
func (s scenario) playUntilValid(ctx context.Context, l lock, logger *log.Logger) (outcome, error) {
	for try := 1; ; try++ {
		o, err := s.play(ctx, l)
		if err == nil && len(o.brokenPromises()) == 0 {
			err = o.checkStalls()
		}
		void := errors.Is(err, errMissed) || errors.Is(err, errStalled)
		if !void || try == tries {
			return o, err
		}
		logger.Printf("%s: %s: once more, because %v", s.title, l.name, err)
	}
}

func (s scenario) play(ctx context.Context, l lock) (_ outcome, err error) {
	p, err := newPlay(ctx, s.servers, l.kind)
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
	stop := repeat(ctx, func(ctx context.Context) error { return takeOther(ctx, p.bystander) })
	stage.Sleep(ctx, step) // the clients get to know the nodes
	scriptErr := s.script(p, ctx)
	scriptErr = errors.Join(scriptErr, stop(), ctx.Err())
	h, err := p.History()
	if err != nil {
		return outcome{}, errors.Join(scriptErr, err)
	}
	if scriptErr != nil {
		return outcome{}, explain(scriptErr, l, h)
	}
	o, err := judge(l, h, s.gated)
	if err != nil {
		return outcome{}, explain(err, l, h)
	}
	return o, nil
}

// explain returns the error of a play, unless the lock has broken a promise in it. A lease that is
// lost makes the script miss its fault, and playing again would hide the loss.
func explain(err error, l lock, h history.History) error {
	o := outcome{lock: l, violations: history.Check(h, unlimited).Violations}
	for _, v := range o.brokenPromises() {
		if v.Rule != history.Evidence {
			return fmt.Errorf("a promise is broken: %v. Then: %s", v, err.Error())
		}
	}
	return err
}

// starting lets one play start at a time. Many at once would stall those that are under way.
var starting sync.Mutex

// newPlay starts servers and clients. Each client has taken a lock when it returns.
func newPlay(ctx context.Context, s servers, kind client.Kind) (*play, error) {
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
	p := &play{Stage: st, config: client.Config{Kind: kind, TTL: ttl}}
	if err := p.startClients(ctx); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// bystanderName is the name of the third client.
const bystanderName = "bystander"

func (p *play) startClients(ctx context.Context) error {
	if err := p.Init(ctx, p.config); err != nil {
		return err
	}
	var clients []*stage.Client
	for _, name := range []string{"client A", "client B", bystanderName} {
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
