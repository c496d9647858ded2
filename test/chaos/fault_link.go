package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/stage"
)

// disturbance is what a fault does to a link. Both arrays are indexed by faultproxy.Direction.
type disturbance struct {
	modes  [2]faultproxy.Mode
	delays [2]time.Duration
}

var (
	silence      = disturbance{modes: [2]faultproxy.Mode{faultproxy.Swallow, faultproxy.Swallow}}
	lostRequests = disturbance{modes: [2]faultproxy.Mode{faultproxy.ToServer: faultproxy.Swallow}}
	lostReplies  = disturbance{modes: [2]faultproxy.Mode{faultproxy.ToClient: faultproxy.Swallow}}
	heldRequests = disturbance{modes: [2]faultproxy.Mode{faultproxy.ToServer: faultproxy.Hold}}
	heldReplies  = disturbance{modes: [2]faultproxy.Mode{faultproxy.ToClient: faultproxy.Hold}}
)

// links lets the faults of several tracks disturb one link. The worst of them applies, so the end
// of one does not undo another.
type links struct {
	mu     sync.Mutex // guards active, and the modes and delays of the proxies
	active map[*faultproxy.Proxy][]*disturbance
}

// disturb applies d to a link until end is called.
func (l *links) disturb(p *faultproxy.Proxy, d disturbance) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active == nil {
		l.active = make(map[*faultproxy.Proxy][]*disturbance)
	}
	l.active[p] = append(l.active[p], &d)
	applyWorst(p, l.active[p])
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.active[p] = slices.DeleteFunc(l.active[p], func(other *disturbance) bool { return other == &d })
		applyWorst(p, l.active[p])
	}
}

func applyWorst(p *faultproxy.Proxy, active []*disturbance) {
	for _, direction := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		mode := faultproxy.Pass
		var delay time.Duration
		for _, d := range active {
			mode = max(mode, d.modes[direction]) // Swallow is above Hold
			delay = max(delay, d.delays[direction])
		}
		p.SetMode(direction, mode)
		p.SetDelay(direction, delay)
	}
}

var (
	partitioned  = linkFault("partitioned", silence.begin)
	repliesLost  = linkFault("loses replies", lostReplies.begin)
	repliesLate  = linkFault("answers late", heldReplies.begin)
	requestsLate = linkFault("gets requests late", heldRequests.begin)

	reset = linkFault("resets connections", func(p *faultproxy.Proxy, in injection) func() {
		p.CutAfter(faultproxy.ToClient, in.random.Int64N(200)) // in the middle of a reply
		return func() { p.CutAfter(faultproxy.ToClient, -1) }
	})
	distant = linkFault("far away", func(p *faultproxy.Proxy, in injection) func() {
		var d disturbance
		for direction := range d.delays {
			d.delays[direction] = between(in.random, 0, 40*time.Millisecond)
		}
		return d.begin(p, in)
	})

	clientCutOff = fault{label: "client cut off", target: aClient, apply: func(ctx context.Context, in injection) error {
		for _, n := range in.Nodes {
			defer silence.begin(in.client.Link(n), in)()
		}
		stage.Sleep(ctx, in.longer())
		return nil
	}}
)

// begin disturbs a link of a run until end is called.
func (d disturbance) begin(p *faultproxy.Proxy, in injection) (end func()) {
	return in.links.disturb(p, d)
}

// linkFault returns a fault of the links between a node and some clients, one at least.
func linkFault(label string, begin func(*faultproxy.Proxy, injection) (end func())) fault {
	return fault{label: label, target: aLink, apply: func(ctx context.Context, in injection) error {
		for _, c := range in.clients {
			if c == in.client || in.random.IntN(2) == 0 {
				defer begin(c.Link(in.node), in)()
			}
		}
		stage.Sleep(ctx, in.length)
		return nil
	}}
}
