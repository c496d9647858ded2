package stage

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
)

// Client is a client process, with a proxy of its own before each node, or with a host of its own if the
// set-up has a network. Its methods record no fault: see Stage.Begin. Those that need its answer wait
// while it is frozen, and fail with client.ErrGone when it is dead.
type Client struct {
	// Name is its name as an actor of the history.
	Name    string
	stage   *Stage
	spec    client.Spec
	network faultproxy.Network // in the order of the nodes
	process atomic.Pointer[client.Process]
}

// StartClient starts a client, which Close of the Stage ends.
func (s *Stage) StartClient(name string, cfg client.Config) (*Client, error) {
	if s.Network != nil {
		host, err := s.Network.AddHost()
		if err != nil {
			return nil, err
		}
		return s.StartClientOn(host, name, s.URLs, cfg)
	}
	var addrs []string
	for _, n := range s.Nodes {
		addrs = append(addrs, n.Addr())
	}
	network, err := faultproxy.StartNetwork(addrs...)
	if err != nil {
		return nil, err
	}
	target := s.Direct()
	for i, addr := range addrs {
		target.Routes[addr] = network[i].Addr()
	}
	return s.startClient(name, target, network, cfg)
}

// StartClientOn is StartClient on a given host of the set-up's network, and with URLs of its own.
func (s *Stage) StartClientOn(host *netns.Host, name string, urls []string, cfg client.Config) (*Client, error) {
	return s.startClient(name, client.Target{Store: s.Store, URLs: urls, Host: host}, nil, cfg)
}

func (s *Stage) startClient(name string, target client.Target, network faultproxy.Network, cfg client.Config) (*Client, error) {
	c := &Client{Name: name, stage: s, network: network, spec: client.Spec{Actor: name, Dir: s.dir, Target: target, Config: cfg}}
	if err := c.start(); err != nil {
		return nil, errors.Join(err, network.Close())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients = append(s.clients, c)
	return c, nil
}

func (c *Client) start() error {
	c.stage.recorder.Record(history.Event{Kind: history.ClientJoined, Actor: c.Name})
	p, err := client.Start(c.spec)
	if err == nil {
		c.process.Store(p)
	}
	return err
}

// Host returns where the client runs, if the set-up has a network.
func (c *Client) Host() *netns.Host { return c.spec.Target.Host }

// Link returns the proxy between the client and a node, if the set-up has no network.
func (c *Client) Link(n *setup.Node) *faultproxy.Proxy {
	return c.network[slices.Index(c.stage.Nodes, n)]
}

// Freeze suspends the process, and returns when it stands still.
func (c *Client) Freeze() error { return c.process.Load().Freeze() }

// Thaw ends a suspension.
func (c *Client) Thaw() error { return c.process.Load().Thaw() }

// Kill ends the process at once. It is an error if the client had crashed or hung.
func (c *Client) Kill() error { return c.process.Load().Kill() }

// Restart kills the process, and starts another that knows nothing of its leases.
func (c *Client) Restart() error {
	if err := c.Kill(); err != nil {
		return err
	}
	return c.start()
}

// RestartWithClockAhead is Restart on another machine: see client.Config.ClockAhead.
func (c *Client) RestartWithClockAhead(d time.Duration) error {
	c.spec.Config.ClockAhead = d
	return c.Restart()
}

// Acquire has the client take a lease. The client gives up when ctx ends. Errors of the lock keep
// only their text.
func (c *Client) Acquire(ctx context.Context, r client.Request) (*Lease, error) {
	l := &Lease{client: c, process: c.process.Load(), id: c.stage.newID(), request: r}
	token, err := l.process.Acquire(ctx, l.id, r)
	if err != nil {
		return nil, err
	}
	l.Token = token
	return l, nil
}

// RetryBackoff is how long a caller waits after an error.
const RetryBackoff = 100 * time.Millisecond

// AcquireWithRetries calls Acquire until the client has the lease or is gone, or ctx ends.
func (c *Client) AcquireWithRetries(ctx context.Context, r client.Request) (*Lease, error) {
	for {
		lease, err := c.Acquire(ctx, r)
		if err == nil || errors.Is(err, client.ErrGone) {
			return lease, err
		}
		if !Sleep(ctx, RetryBackoff) {
			return nil, errors.Join(context.Cause(ctx), err)
		}
	}
}
