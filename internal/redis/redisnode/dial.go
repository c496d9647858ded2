package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/netdial"
)

// A dial is the lookup of a name, and the TCP and TLS handshakes. A server that comes back, or the
// master that replaces it, is noticed only when the current dial ends, so the limit should be short. But
// some hosted servers need over a second. The limit therefore follows what the last dial has needed.
const (
	// minDialLimit is the limit for a quick server. It also bounds each TCP handshake.
	minDialLimit = time.Second
	// firstDialLimit is the limit while nothing is known of an address. A resolver waits 5 s for a dead nameserver.
	firstDialLimit = 7 * time.Second
	// maxDialLimit is the limit for the slowest server.
	maxDialLimit = 10 * time.Second
)

// dialer makes the connections of one URL.
type dialer struct {
	tcp netdial.Dialer

	mu sync.Mutex // guards what follows
	// took has, by address, how long the last successful dial took. It is 0 if dials have only timed out.
	took map[string]time.Duration
	// overdue cancels, by address, the one dial that continues past its limit to find out how long it needs.
	overdue map[string]context.CancelFunc
}

func newDialer() *dialer {
	return &dialer{
		tcp:  netdial.Dialer{Timeout: minDialLimit},
		took: make(map[string]time.Duration), overdue: make(map[string]context.CancelFunc),
	}
}

// dialResult is a connection, or why there is none.
type dialResult struct {
	conn      net.Conn
	handshake handshake
	err       error
}

func (d *dialer) dial(ctx context.Context, t target) dialResult {
	began := time.Now()
	own, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxDialLimit)
	defer context.AfterFunc(ctx, cancel)()
	var connected atomic.Bool
	ended := make(chan dialResult, 1)
	go func() {
		defer cancel()
		r := t.dialAndSecure(own, &connected)
		if r.err == nil {
			d.record(t.Address, time.Since(began))
		}
		ended <- r
	}()
	for time.Since(began) < d.limit(t.Address) { // an earlier dial may raise it meanwhile
		select {
		case r := <-ended:
			return r
		case <-time.After(d.limit(t.Address) - time.Since(began)):
		}
	}
	d.abandon(t.Address, cancel, ended)
	if connected.Load() {
		return dialResult{err: context.DeadlineExceeded}
	}
	return dialResult{err: &net.OpError{Op: "dial", Net: t.Network + " " + t.Address, Err: os.ErrDeadlineExceeded}}
}

func (d *dialer) record(address string, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.took[address] = took
}

func (d *dialer) limit(address string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	took, known := d.took[address]
	if !known {
		return firstDialLimit
	}
	return min(max(2*took, minDialLimit), maxDialLimit)
}

// abandon disposes of a dial that has passed its limit. One such dial per address may continue.
func (d *dialer) abandon(address string, cancel context.CancelFunc, ended <-chan dialResult) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.took[address]; !known {
		d.took[address] = 0
	}
	continues := d.overdue[address] == nil
	if continues {
		d.overdue[address] = cancel
	} else {
		cancel()
	}
	go func() {
		if r := <-ended; r.err == nil {
			r.conn.Close()
		}
		if continues {
			d.mu.Lock()
			defer d.mu.Unlock()
			delete(d.overdue, address)
		}
	}()
}

// cancelOverdue cancels the dials that no caller waits for.
func (d *dialer) cancelOverdue() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, cancel := range d.overdue {
		cancel()
	}
}

// allowance is the time that a request should leave for one dial: next to nothing on a fast network.
func (d *dialer) allowance() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.took) == 0 {
		return firstDialLimit
	}
	slowest := slices.Max(slices.Collect(maps.Values(d.took)))
	return min(2*slowest, maxDialLimit)
}

// ConnectTime is how much longer a request may take if it has to connect first. It is meant for package quorum.
func (n *Node) ConnectTime() time.Duration {
	const dialsInARow = 3 // in a cluster: the survey, a member, and the master that it names
	return dialsInARow * n.conn.target.dialer.allowance()
}

// dialAndSecure sets connected when the TLS handshake begins.
func (t target) dialAndSecure(ctx context.Context, connected *atomic.Bool) (r dialResult) {
	conn, err := t.dialPlain(ctx)
	if err != nil || t.TLS == nil {
		return dialResult{conn: conn, err: err}
	}
	connected.Store(true)
	secure := tls.Client(conn, r.handshake.watch(t.TLS))
	r.err = secure.HandshakeContext(ctx)
	if r.err != nil {
		conn.Close()
		return r
	}
	r.conn = secure
	r.handshake.done = true
	return r
}

// dialPlain makes a connection without TLS.
func (t target) dialPlain(ctx context.Context) (net.Conn, error) {
	switch {
	case !t.isUrgent():
		return t.dialOnce(ctx)
	case t.dial != nil:
		return dialOverlapping(ctx, customOverlapInterval, t.dialOnce)
	}
	return dialOverlapping(ctx, overlapInterval, t.dialOnce)
}

func (t target) dialOnce(ctx context.Context) (net.Conn, error) {
	if t.dial == nil {
		return t.dialer.tcp.DialContext(ctx, t.Network, t.Address)
	}
	conn, err := t.dial(ctx, t.Network, t.Address)
	if conn == nil && err == nil {
		err = errors.New("the dialer returned no connection and no error")
	}
	if err != nil {
		return nil, outageError(err)
	}
	return conn, nil
}
