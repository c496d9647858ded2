package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/rpc"
	"os"

	"example.com/redlock/fence"
	"example.com/redlock/testkit/subprocess"
)

// ErrGone is the error of a remote call whose client has died.
var ErrGone = errors.New("the client is gone")

// Process is a client, as its parent sees it. It has the methods Pid, Freeze and Thaw. Remote
// calls wait while it is frozen. It is safe for concurrent use.
type Process struct {
	subprocess.Process
	remote *rpc.Client
}

// pipe joins the two directions between a client and its parent.
type pipe struct{ in, out *os.File }

func (p pipe) Read(b []byte) (int, error)  { return p.in.Read(b) }
func (p pipe) Write(b []byte) (int, error) { return p.out.Write(b) }
func (p pipe) Close() error                { return errors.Join(p.in.Close(), p.out.Close()) }

// Start starts this program as a client, and returns once that has opened its lock.
func Start(spec Spec) (*Process, error) {
	if spec.Config.TTL <= 0 {
		return nil, errors.New("client: a TTL is required")
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	specJSON, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	near, far, err := newPipe()
	if err != nil {
		return nil, err
	}
	child, err := subprocess.Start(program, []string{envSpec + "=" + string(specJSON)}, far.in, far.out)
	_ = far.Close() // the client has its own copy
	if err != nil {
		return nil, errors.Join(err, near.Close())
	}
	p := &Process{child, rpc.NewClient(near)}
	if err := p.Ping(); err != nil {
		return nil, errors.Join(fmt.Errorf("start of %s: %w", spec.Actor, err), p.Kill())
	}
	return p, nil
}

func newPipe() (near, far pipe, err error) {
	far.in, near.out, err = os.Pipe()
	if err != nil {
		return near, far, err
	}
	near.in, far.out, err = os.Pipe()
	if err != nil {
		return near, far, errors.Join(err, far.in.Close(), near.out.Close())
	}
	return near, far, nil
}

// Kill ends the client at once, and returns when it is gone. It is an error if the client had crashed.
func (p *Process) Kill() error {
	err := p.Process.Kill()
	_ = p.remote.Close() // it fails only the second time
	return err
}

func (p *Process) call(method string, o Order) (Answer, error) {
	var a Answer
	err := p.remote.Call(serviceName+"."+method, o, &a)
	if _, fromClient := errors.AsType[rpc.ServerError](err); err != nil && !fromClient {
		return a, ErrGone
	}
	return a, err
}

// Ping returns when the client has answered.
func (p *Process) Ping() error {
	_, err := p.call("Ping", Order{})
	return err
}

// Acquire has the client take a lease. id names that in the history and in later calls. When ctx
// ends the client gives up, unless it has the lease by then. Errors of the lock keep only their text.
func (p *Process) Acquire(ctx context.Context, id int, r Request) (fence.Token, error) {
	stop := context.AfterFunc(ctx, func() { _, _ = p.call("Cancel", Order{ID: id}) })
	defer stop()
	a, err := p.call("Acquire", Order{id, r})
	return a.Token, err
}

// Valid reports whether the client counts itself as the holder of a lease.
func (p *Process) Valid(id int) (bool, error) {
	a, err := p.call("Check", Order{ID: id})
	return a.Valid, err
}

// Release has the client release a lease, also one that it has lost.
func (p *Process) Release(id int) error {
	_, err := p.call("Release", Order{ID: id})
	return err
}
