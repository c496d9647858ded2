package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"sync/atomic"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/testkit/subprocess"
)

// ErrGone is the error of a remote call whose client has died or hangs.
var ErrGone = errors.New("the client is gone")

// answerLimit is how long an answer may be overdue. It is far longer than any suspension of a client.
const answerLimit = 30 * time.Second

// Process is a client, as its parent sees it. It has the methods Pid, Freeze and Thaw. Remote
// calls wait while it is frozen. A client that hangs counts as gone. It is safe for concurrent use.
type Process struct {
	subprocess.Process
	remote      *rpc.Client
	answerLimit time.Duration
	hung        atomic.Bool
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
	// A client is killed in the end, so a data race must make it crash to be noticed.
	env := []string{envSpec + "=" + string(specJSON), "GORACE=" + os.Getenv("GORACE") + " halt_on_error=1"}
	child, err := subprocess.StartOn(spec.Target.Host, program, env, far.in, far.out)
	_ = far.Close() // the client has its own copy
	if err != nil {
		return nil, errors.Join(err, near.Close())
	}
	p := &Process{Process: child, remote: rpc.NewClient(near), answerLimit: answerLimit}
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

// Kill ends the client at once, and returns when it is gone. It is an error if the client had crashed or hung.
func (p *Process) Kill() error {
	err := p.Process.Kill()
	_ = p.remote.Close() // it fails only the second time
	if p.hung.Load() {
		return errors.Join(err, fmt.Errorf("process %d hung: an answer was overdue by %v", p.Pid(), p.answerLimit))
	}
	return err
}

func (p *Process) call(method string, o Order) (Answer, error) {
	return p.await(p.send(method, o))
}

func (p *Process) send(method string, o Order) *rpc.Call {
	return p.remote.Go(serviceName+"."+method, o, new(Answer), nil)
}

// await waits for an answer that is due.
func (p *Process) await(c *rpc.Call) (Answer, error) {
	select {
	case <-c.Done:
		return answerOf(c)
	case <-time.After(p.answerLimit):
		p.hung.Store(true)
		_ = p.remote.Close() // so all other calls end, too
		return Answer{}, ErrGone
	}
}

func answerOf(c *rpc.Call) (Answer, error) {
	if _, fromClient := errors.AsType[rpc.ServerError](c.Error); c.Error != nil && !fromClient {
		return Answer{}, ErrGone
	}
	return *c.Reply.(*Answer), c.Error
}

// Ping returns when the client has answered.
func (p *Process) Ping() error {
	_, err := p.call("Ping", Order{})
	return err
}

// Acquire has the client take a lease. id names that in the history and in later calls. When ctx
// ends the client gives up, unless it has the lease by then. Errors of the lock keep only their text.
func (p *Process) Acquire(ctx context.Context, id int, r Request) (fence.Token, error) {
	c := p.send("Acquire", Order{id, r})
	select {
	case <-c.Done:
		a, err := answerOf(c)
		return a.Token, err
	case <-ctx.Done():
		p.send("Cancel", Order{ID: id})
		a, err := p.await(c)
		return a.Token, err
	}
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
