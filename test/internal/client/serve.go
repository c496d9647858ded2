package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/rpc"
	"os"
	"sync"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
)

// envSpec is the variable by which a client gets its Spec.
const envSpec = "REDLOCK_FAULTS_CLIENT"

// Spec is all that a client is told at its start.
type Spec struct {
	// Actor is its name in the history, and Dir is where it records that.
	Actor  string
	Dir    string
	Target Target
	Config Config
}

// Main returns at once, unless Start has started this process. Then it serves as a client, and
// exits when its parent is gone. Call it first in main and in TestMain. more are further kinds of lock.
func Main(more map[Kind]Opener) {
	spec, isClient := os.LookupEnv(envSpec)
	if !isClient {
		return
	}
	openers := maps.Clone(builtIn)
	maps.Copy(openers, more)
	if err := serve(spec, openers); err != nil {
		fmt.Fprintln(os.Stderr, "client:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve(specJSON string, openers map[Kind]Opener) error {
	var spec Spec
	if err := json.Unmarshal([]byte(specJSON), &spec); err != nil {
		return err
	}
	open, known := openers[spec.Config.Kind]
	if !known {
		return fmt.Errorf("no lock of the kind %q", spec.Config.Kind)
	}
	recorder, err := history.NewRecorder(spec.Dir)
	if err != nil {
		return err
	}
	lock, err := open(context.Background(), spec.Target, spec.Config)
	if err != nil {
		return err
	}
	server := rpc.NewServer()
	err = server.RegisterName(serviceName, &service{spec: spec, lock: lock, recorder: recorder, calls: make(map[int]*call)})
	if err != nil {
		return err
	}
	go recorder.WatchStalls(context.Background(), spec.Actor)
	server.ServeConn(pipe{os.Stdin, os.Stdout})
	return nil
}

const serviceName = "Client"

// service has the methods that the parent calls, in the form that net/rpc requires.
type service struct {
	spec     Spec
	lock     Lock
	recorder *history.Recorder

	mu    sync.Mutex // guards calls
	calls map[int]*call
}

// Order is the argument of each remote call. ID names the call of Acquire that it is about.
type Order struct {
	ID      int
	Request Request
}

// Answer is the result of each remote call.
type Answer struct {
	Token fence.Token
	Valid bool
}

// call returns the call with an ID. It makes a new one, too, because a Cancel may overtake its Acquire.
func (s *service) call(id int) *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls[id] == nil {
		s.calls[id] = newCall(func(e history.Event) { s.record(id, e) })
	}
	return s.calls[id]
}

// record ends the process if it cannot record, because the history would prove nothing.
func (s *service) record(id int, e history.Event) {
	e.ID = id
	e.Actor = s.spec.Actor
	s.recorder.Record(e)
	if err := s.recorder.Err(); err != nil {
		panic(err)
	}
}

// Ping answers.
func (s *service) Ping(Order, *Answer) error { return nil }

// Acquire takes a lease, and watches it.
func (s *service) Acquire(o Order, a *Answer) error {
	c := s.call(o.ID)
	r := o.Request
	c.record(history.Event{Kind: history.Asked, Name: r.Name, Shared: r.Shared, TTL: s.spec.Config.TTL, MinHold: r.MinHold})
	lease, err := s.lock.Acquire(c.ctx, r)
	switch {
	case err == nil:
		a.Token = lease.Token()
		c.hold(lease, s.spec.Config.Kind.fenced())
	case c.ctx.Err() != nil:
		c.record(history.Event{Kind: history.GaveUp})
	default:
		c.record(history.Event{Kind: history.Failed, Text: err.Error()})
	}
	return err
}

// Cancel ends the wait of an Acquire.
func (s *service) Cancel(o Order, _ *Answer) error {
	s.call(o.ID).cancel()
	return nil
}

// Check says whether a lease is valid.
func (s *service) Check(o Order, a *Answer) error {
	a.Valid = s.call(o.ID).check()
	return nil
}

// Release gives a lease back.
func (s *service) Release(o Order, _ *Answer) error {
	c := s.call(o.ID)
	lease := c.end()
	ctx, cancel := context.WithTimeout(context.Background(), s.spec.Config.TTL)
	defer cancel()
	err := lease.Release(ctx)
	// A client of these stores asks one member at a time, and a silent one can use up the time of Release.
	asksOneMember := s.spec.Target.Store == setup.Etcd || s.spec.Target.Store == setup.ZooKeeper
	switch {
	case asksOneMember && redlock.MayBeHeld(err):
		c.record(history.Event{Kind: history.Unconfirmed, Text: err.Error()})
	case err != nil:
		c.record(history.Event{Kind: history.ReleaseFailed, Text: err.Error()})
	}
	return err
}
