//go:build linux

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// clientKind is a mode, in today's version or the latest release.
type clientKind struct{ checked, released bool }

func (k clientKind) String() string {
	mode := "best effort"
	if k.checked {
		mode = "checked"
	}
	if k.released {
		return "released " + mode
	}
	return mode
}

// pairs returns the clients that meet, in the order of their arrival. Released clients meet only today's, because no
// change can affect two released clients.
func pairs() (list [][2]clientKind) {
	kinds := []clientKind{{}, {checked: true}, {released: true}, {checked: true, released: true}}
	for _, first := range kinds {
		for _, second := range kinds {
			if !first.released || !second.released {
				list = append(list, [2]clientKind{first, second})
			}
		}
	}
	return list
}

// pairTTLs are the TTLs of the two modes. That of checked clients is also their max-ttl.
type pairTTLs struct{ checked, bestEffort time.Duration }

// TestEveryPairOfModes lets two clients use one server without init, before and after an empty restart.
func TestEveryPairOfModes(t *testing.T) {
	t.Parallel()
	for _, ttls := range []pairTTLs{{30 * time.Second, 30 * time.Second}, {time.Minute, 10 * time.Minute}} {
		for _, pair := range pairs() {
			a, b := pair[0], pair[1]
			t.Run(fmt.Sprintf("%s, %s, %v", a, b, ttls.bestEffort), func(t *testing.T) {
				t.Parallel()
				p := pairRun{t: t, servers: independent(fixture.StartRedis(t, 1)), namespace: newNamespace(), ttls: ttls}
				p.useEmptyServer(a, b)
				p.restartEmpty()
				p.useEmptyServer(b, a)
				if !a.checked {
					p.holdAcrossRestart(a, b)
				}
			})
		}
	}
}

// pairRun is one case of TestEveryPairOfModes.
type pairRun struct {
	servers
	t         *testing.T
	namespace string
	ttls      pairTTLs
}

func (p pairRun) ttl(k clientKind) time.Duration {
	if k.checked {
		return p.ttls.checked
	}
	return p.ttls.bestEffort
}

func (p pairRun) command(k clientKind) cliproc.Client {
	c := today(p.t)
	if k.released {
		c = latest.command(p.t)
	}
	c = p.client(c, p.namespace).With("REDLOCK_TTL=" + p.ttl(k).String())
	if k.checked {
		return c.With("REDLOCK_MAX_TTL=" + p.ttl(k).String())
	}
	return c.With("REDLOCK_BEST_EFFORT=true")
}

// useEmptyServer lets the clients arrive in this order, and then compete for a lock.
func (p pairRun) useEmptyServer(first, second clientKind) {
	if first.checked {
		p.passQuarantine(first)
	}
	p.command(first).Want(p.t, 0, "run", "-w", "10", "job", "true")
	if second.checked && !first.checked {
		p.passQuarantine(second)
		p.command(second).Want(p.t, 0, "run", "-w", "10", "job", "true")
	}
	p.excludes(first, second)
	p.excludes(second, first)
}

func (p pairRun) restartEmpty() {
	p.nodes.Kill(0)
	p.nodes.Restart(0)
}

// holdAcrossRestart checks that a lease that was reclaimed in best-effort mode excludes the rival and keeps its length.
// A checked holder instead relies on the quarantine, which useEmptyServer has checked.
func (p pairRun) holdAcrossRestart(holder, rival clientKind) {
	p.restartEmpty()
	deadline := time.Now().Add(p.ttl(holder) - time.Second)
	_, token := p.command(holder).Hold(p.t, "job")
	p.restartEmpty()
	await.True(p.t, patience, "the lease is reclaimed", func() bool { return status(p.t, p.command(holder), "job").Token == token })
	if rival.checked {
		p.passQuarantine(rival)
		p.command(rival).Want(p.t, 0, "run", "-w", "10", "other", "true")
	}
	p.wantRefused(rival, exitUnavailable, deadline)
}

// passQuarantine checks that a checked client gets no lock on the empty server, where a lost lease may still be
// held. It then credits the server with the time of one quarantine, instead of waiting for it.
func (p pairRun) passQuarantine(k clientKind) {
	await.True(p.t, patience, "the quarantine has begun", func() bool {
		p.command(k).Want(p.t, exitUnavailable, "run", "-w", "0.1", "other", "true")
		guard, _ := do(p.t, p.masters[0], "GET", p.namespace+":node").(string)
		return strings.HasPrefix(guard, "quarantine:")
	})
	quarantine := p.ttls.checked * 151 / 100
	do(p.t, p.masters[0], "HSET", p.namespace+":quarantine", "credit", fmt.Sprint(quarantine.Milliseconds()))
}

// excludes checks that the rival neither gets the holder's lock nor shortens its lease.
func (p pairRun) excludes(holder, rival clientKind) {
	deadline := time.Now().Add(p.ttl(holder) - time.Second)
	handle := p.command(holder).Want(p.t, 0, "acquire", "-n", "job")
	p.wantRefused(rival, exitHeld, deadline)
	p.command(holder).Want(p.t, 0, "release", handle)
}

// wantRefused checks that the rival finds the lock held, or fails with refusal, and that the lease lasts until deadline.
func (p pairRun) wantRefused(rival clientKind, refusal int, deadline time.Time) {
	if code := p.command(rival).Start(p.t, "run", "-n", "job", "true").Wait(); code != refusal && code != exitHeld {
		p.t.Errorf("%s exits with %d while the lock is held", rival, code)
	}
	millis, _ := do(p.t, p.masters[0], "PTTL", p.namespace+":{job}").(int64)
	if left := time.Duration(millis) * time.Millisecond; left < time.Until(deadline) {
		p.t.Errorf("%s has shortened the lease to %v", rival, left)
	}
}
