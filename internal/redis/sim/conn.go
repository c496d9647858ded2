package sim

import (
	"cmp"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// pipe is one direction of a connection. It delivers messages in order, and holds them back while the link
// is partitioned or the reader is suspended.
type pipe struct {
	*simulation
	link     *link
	reader   *barrier
	messages []event
}

// write schedules deliver to run at the other end, after the link's delay plus lag.
func (p *pipe) write(lag time.Duration, deliver func()) {
	p.messages = append(p.messages, event{at: p.now.Add(p.net.delay(p.link) + lag), run: deliver})
	if len(p.messages) == 1 {
		p.at(p.messages[0].at, p.deliver)
	}
}

func (p *pipe) deliver() {
	if p.link.partition.blocks(p.deliver) {
		p.counts.add("network: partitioned")
		return
	}
	if p.reader.blocks(p.deliver) {
		return
	}
	p.messages[0].run()
	p.messages = slices.Delete(p.messages, 0, 1)
	if len(p.messages) > 0 {
		p.at(p.messages[0].at, p.deliver)
	}
}

// conn is a connection from a process to a node. Its ends close independently, so the node may still be
// reading from it long after the process has reconnected.
type conn struct {
	*process
	server           *server
	toNode, toClient pipe
	// hungUp means that the process has closed its end, and reset that the node has.
	hungUp, reset bool
	// refused means that the node was down when the process dialled.
	refused bool
	// orphaned means that the node's end is gone without having been closed. severed means that, in addition, no reset
	// ever tells the process.
	orphaned, severed bool
	// onClose is nil until pin has handed the connection to the machine.
	onClose func()
	// pending holds the failure callbacks of the unanswered requests, in order. They run if the connection closes.
	pending []func()
	// onWake is set if the connection is a subscription.
	onWake func(protocol.Wake)
}

func (p *process) dial(node int) *conn {
	s, r := cmp.Or(p.oldMasters[node], p.servers[node]), &p.net.routes[p.index][node]
	c := &conn{
		process: p, server: s, refused: s.down,
		toNode:   pipe{simulation: p.simulation, link: &r.toNode, reader: &s.frozen},
		toClient: pipe{simulation: p.simulation, link: &r.toClient, reader: &p.suspended},
	}
	s.conns = append(s.conns, c)
	if s.down {
		p.counts.add("network: refused")
		c.closeAtNode(0)
	}
	return c
}

func (c *conn) subscribedAs(client string) bool { return c.onWake != nil && c.name == client }

// request runs the steps on the node, and then calls replied in the process. If the connection closes
// first, it calls failed instead.
func (c *conn) request(steps []func(), replied, failed func()) {
	c.pending = append(c.pending, failed)
	var lag time.Duration
	if c.net.chance(c.net.reorder) {
		c.counts.add("network: overtaken")
		lag = c.net.lag()
		c.after(c.net.latency, c.hangUp)
	}
	for i, step := range steps {
		if i > 0 && c.net.chance(0.5) {
			lag += c.net.lag() / time.Duration(len(steps))
		}
		c.toNode.write(lag, func() {
			if c.survives() {
				step()
				if i == len(steps)-1 {
					c.reply(replied)
				}
			}
		})
	}
}

func (c *conn) reply(replied func()) {
	if c.hungUp {
		c.counts.add("network: read after the client hung up")
	}
	if c.survives() {
		c.sendToClient(0, func() {
			c.pending = slices.Delete(c.pending, 0, 1)
			replied()
		})
	}
}

// survives decides whether the current message is lost, which breaks the connection. It reports whether
// the node's end is still open.
func (c *conn) survives() bool {
	switch {
	case !c.orphaned || c.server.down:
	case c.severed:
		c.sendToClient(dropNoticedAfter, c.hangUp)
	default: // the next server at that address does not know the connection, and resets it
		c.sendToClient(0, c.hangUp)
	}
	if !c.reset && c.net.chance(c.net.drop) {
		c.counts.add("network: lost")
		c.closeAtNode(c.net.lag())
	}
	return !c.reset
}

// sendToClient schedules f to run in the process, unless the process has hung up by then.
func (c *conn) sendToClient(lag time.Duration, f func()) {
	c.toClient.write(lag, func() {
		if !c.hungUp {
			c.do(f)
		}
	})
}

// closeAtNode closes the node's end. The process notices after the link's delay plus lag.
func (c *conn) closeAtNode(lag time.Duration) {
	if !c.reset {
		c.reset = true
		c.server.removeConn(c)
		c.sendToClient(lag, c.hangUp)
	}
}

// orphan drops the node's end without telling the process. The process notices only when it writes, which
// a subscription does periodically.
func (c *conn) orphan() {
	c.reset, c.orphaned = true, true
	c.server.removeConn(c)
	if c.onWake != nil {
		c.sendToClient(2*queryTimeout, c.hangUp)
	}
}

// dropNoticedAfter is about how long a real host waits for a reply before it replaces a silent connection.
const dropNoticedAfter = 250 * time.Millisecond

// sever is orphan without the reset.
func (c *conn) sever() {
	c.severed = true
	c.orphan()
}

// hangUp closes the process's end. The node notices after it has read everything that was sent before.
func (c *conn) hangUp() {
	if c.hungUp {
		return
	}
	c.hungUp = true
	c.toNode.write(0, func() { c.closeAtNode(0) })
	c.reportClosed()
	for _, failed := range c.pending {
		if !c.dead {
			failed()
		}
	}
}

// queryTimeout is how long a process waits for the reply to a query before it hangs up.
const queryTimeout = time.Second

// query runs work on the node and passes the result to then, or nil if the connection closes first.
func query[T any](c *conn, work func(*server) T, then func(*T)) {
	var reply T
	replied := false
	c.after(queryTimeout, func() {
		if !replied {
			c.hangUp()
		}
	})
	c.request([]func(){func() { reply = work(c.server) }}, func() {
		replied = true
		then(&reply)
	}, func() { then(nil) })
}

// sendBatch sends a batch to the node, and reports the reply or the failure to the machine.
func (c *conn) sendBatch(f *client.Batch) {
	s, t := c.server, c.noteWritten(c.server.index, &f.Call)
	steps := []func(){func() { s.finish(t.execution) }}
	if c.net.chance(c.net.split) {
		c.counts.add("network: split")
		steps = slices.Repeat([]func(){func() { s.advance(t.execution) }}, t.steps())
	}
	if c.net.chance(c.net.dup) && repeatable(&f.Call) {
		c.counts.add("network: doubled")
		c.eventQueue.after(c.net.lag(), func() { s.call(&f.Call) })
	}
	c.request(steps, func() {
		c.noteReply(t)
		c.machine.HandleReply(c.now, f, &t.reply)
	}, func() {
		c.noteFailed(t, !c.refused)
		c.machine.HandleFailure(c.now, f, &client.Fault{Kind: client.FaultDown}, !c.refused)
	})
}

// repeatable reports whether a call may be delivered twice. A call with an acquire may not, because
// clients never resend one.
func repeatable(c *protocol.Call) bool {
	return !slices.ContainsFunc(c.Ops, func(op protocol.Op) bool { return op.Kind == protocol.Acquire })
}
