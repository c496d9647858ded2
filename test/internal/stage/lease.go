package stage

import (
	"context"
	"errors"

	"example.com/redlock/fence"
	"example.com/redlock/fence/memgate"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/history"
)

// ErrEnded is the error of Read if the holder knows that its lease has ended.
var ErrEnded = errors.New("the lease has ended")

// Lease is a lease that a client has won. It is for one goroutine.
//
// Each name guards two resources, which live in this process. One takes every access. The other
// has a gate, and is used only with locks that have tokens. So one run shows what happens with a
// gate and without.
type Lease struct {
	Token fence.Token

	client  *Client
	process *client.Process
	id      int
	request client.Request
	writer  *memgate.Writer[struct{}] // nil until Read has opened the gate for an exclusive lease
}

// Valid reports whether the client counts itself as the holder.
func (l *Lease) Valid() (bool, error) { return l.process.Valid(l.id) }

// Release releases the lease, also if it is lost.
func (l *Lease) Release() error { return l.process.Release(l.id) }

// Read is how careful work begins: the client checks its lease, opens the gate and reads.
// A refusal by the gate is no error, but an event of the history.
func (l *Lease) Read() error {
	valid, err := l.Valid()
	if err != nil {
		return err
	}
	if !valid {
		return ErrEnded
	}
	l.access(history.DidRead, l.open)
	return nil
}

// Write ends the work that Read has begun. The client does not check its lease again, because
// Read stands for its last check, and any program can be suspended between that and its write.
// The write reaches the resources when the client runs.
func (l *Lease) Write() error {
	if err := l.process.Ping(); err != nil {
		return err
	}
	l.access(history.DidWrite, func(*memgate.Gate[struct{}]) error {
		if l.writer == nil {
			return fence.ErrNotOpen
		}
		return l.writer.Do(context.Background(), func(*struct{}) error { return nil })
	})
	return nil
}

func (l *Lease) open(gate *memgate.Gate[struct{}]) (err error) {
	if l.request.Shared {
		_, err = gate.OpenShared(context.Background(), l.Token)
		return err
	}
	l.writer, err = gate.Open(context.Background(), l.Token)
	return err
}

// access records an access to both resources. pass takes it through the gate.
func (l *Lease) access(kind history.Kind, pass func(*memgate.Gate[struct{}]) error) {
	s := l.client.stage
	s.mu.Lock()
	defer s.mu.Unlock()
	e := history.Event{Kind: kind, Actor: l.client.Name, ID: l.id}
	s.recorder.Record(e)
	if l.Token == 0 {
		return
	}
	name := l.request.Name
	if s.gates[name] == nil {
		s.gates[name] = memgate.New(struct{}{})
	}
	e.Gated = true
	if err := pass(s.gates[name]); err != nil {
		e.Kind = history.Refused
		e.Text = err.Error()
	}
	s.recorder.Record(e)
}
