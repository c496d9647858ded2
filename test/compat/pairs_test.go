//go:build linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
)

// clientKind is a mode and a version.
type clientKind string

const (
	checkedNow    clientKind = "checked"
	checked05     clientKind = "checked 0.5"
	bestEffortNow clientKind = "best effort"
	bestEffort05  clientKind = "best effort 0.5"
)

func (k clientKind) checked() bool { return k == checkedNow || k == checked05 }

// shutOut has the client that gets no locks, by the order in which two clients first use an empty server. It applies
// only if the best-effort TTL exceeds max-ttl. CHANGELOG.md must list these pairs.
var shutOut = map[[2]clientKind]clientKind{
	{bestEffort05, checkedNow}: checkedNow,
	{bestEffort05, checked05}:  checked05,
	{checkedNow, bestEffort05}: bestEffort05,
	{checked05, bestEffort05}:  bestEffort05,
	{checked05, bestEffortNow}: bestEffortNow,
	{bestEffortNow, checked05}: bestEffortNow,
}

// pairTTLs are the TTLs of the two modes. That of checked clients is also their max-ttl.
type pairTTLs struct{ checked, bestEffort time.Duration }

// TestEveryPairOfModes lets two clients use one server without init, before and after an empty restart.
func TestEveryPairOfModes(t *testing.T) {
	t.Parallel()
	kinds := []clientKind{checkedNow, checked05, bestEffortNow, bestEffort05}
	s := independent(fixture.StartRedis(t, 1))
	for _, ttls := range []pairTTLs{{30 * time.Second, 30 * time.Second}, {time.Minute, 10 * time.Minute}} {
		for _, a := range kinds {
			for _, b := range kinds {
				t.Run(fmt.Sprintf("%s, %s, %v", a, b, ttls.bestEffort), func(t *testing.T) {
					p := pairRun{t: t, servers: s, namespace: newNamespace(), ttls: ttls}
					p.useEmptyServer(a, b)
					s.nodes.Kill(0)
					s.nodes.Restart(0)
					p.useEmptyServer(b, a)
				})
			}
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
	if k.checked() {
		return p.ttls.checked
	}
	return p.ttls.bestEffort
}

func (p pairRun) command(k clientKind) cliproc.Client {
	c := today(p.t)
	if k == checked05 || k == bestEffort05 {
		c = command05(p.t)
	}
	c = p.client(c, p.namespace).With("REDLOCK_TTL=" + p.ttl(k).String())
	if k.checked() {
		return c.With("REDLOCK_MAX_TTL=" + p.ttl(k).String())
	}
	return c.With("REDLOCK_BEST_EFFORT=true")
}

// useEmptyServer lets the clients arrive in this order, and then compete for a lock.
func (p pairRun) useEmptyServer(first, second clientKind) {
	var loser clientKind
	if p.ttls.bestEffort > p.ttls.checked {
		loser = shutOut[[2]clientKind{first, second}]
	}
	if first.checked() {
		p.passQuarantine(first)
	}
	p.command(first).Want(p.t, 0, "run", "-w", "10", "job", "true")
	if second.checked() && !first.checked() {
		p.passQuarantine(second)
		if second != loser {
			p.command(second).Want(p.t, 0, "run", "-w", "10", "job", "true")
		}
	}
	refusal := exitHeld
	switch {
	case loser.checked():
		refusal = exitUnavailable
	case loser != "":
		refusal = exitConfig
	}
	for _, turn := range [][2]clientKind{{first, second}, {second, first}} {
		if turn[0] == loser {
			p.command(loser).Want(p.t, refusal, "run", "-w", "10", "job", "true")
		} else {
			p.excludes(turn[0], turn[1], refusal)
		}
	}
}

// passQuarantine checks that a checked client gets no lock on the empty server, where a lost lease may still be
// held. It then credits the server with the time of one quarantine, instead of waiting for it.
func (p pairRun) passQuarantine(k clientKind) {
	await.True(p.t, patience, "the quarantine has begun", func() bool {
		p.command(k).Want(p.t, exitUnavailable, "run", "-w", "0.1", "job", "true")
		guard, _ := do(p.t, p.masters[0], "GET", p.namespace+":node").(string)
		return strings.HasPrefix(guard, "quarantine:")
	})
	quarantine := p.ttls.checked * 151 / 100
	do(p.t, p.masters[0], "HSET", p.namespace+":quarantine", "credit", fmt.Sprint(quarantine.Milliseconds()))
}

// excludes checks that the rival neither gets the holder's lock nor shortens its lease.
func (p pairRun) excludes(holder, rival clientKind, refusal int) {
	deadline := time.Now().Add(p.ttl(holder) - time.Second)
	handle := p.command(holder).Want(p.t, 0, "acquire", "-n", "job")
	if code := p.command(rival).Start(p.t, "run", "-n", "job", "true").Wait(); code != refusal && code != exitHeld {
		p.t.Errorf("%s exits with %d while %s holds the lock", rival, code, holder)
	}
	millis, _ := do(p.t, p.masters[0], "PTTL", p.namespace+":{job}").(int64)
	if left := time.Duration(millis) * time.Millisecond; left < time.Until(deadline) {
		p.t.Errorf("%s has shortened the lease of %s to %v", rival, holder, left)
	}
	p.command(holder).Want(p.t, 0, "release", handle)
}

// TestSelfStoredConfigurationEverywhere has a client store its configuration on each kind of deployment. Neither it
// nor a checked client of 0.5 may then harm a best-effort client, until an operator forces init.
func TestSelfStoredConfigurationEverywhere(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) servers{
		"three nodes": func(t *testing.T) servers { return independent(fixture.StartRedis(t, 3)) },
		"sentinel":    startSentinel,
		"cluster":     startCluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			checked := s.client(today(t), "")
			service := checked.With("REDLOCK_BEST_EFFORT=true", "REDLOCK_TTL=1h")
			service.Want(t, 0, "acquire", "exclusive")
			checked.Want(t, exitUnavailable, "run", "-w", "3", "job", "true")
			for _, master := range s.masters {
				for _, key := range do(t, master, "KEYS", "redlock:*quarantine").([]any) {
					do(t, master, "HSET", key.(string), "credit", "60000")
				}
			}
			checked.Want(t, 0, "run", "job", "true")
			service.Want(t, 0, "acquire", "--shared", "shared")
			sparesLongLeases(t, checked)
			sparesLongLeases(t, s.client(command05(t), ""))
			checked.Want(t, exitConfig, "init")
			service.Want(t, 0, "run", "job", "true")

			checked.Want(t, 0, "init", "--force")
			sparesLongLeases(t, checked)
			service.Want(t, exitConfig, "run", "job", "true")
		})
	}
}

func command05(t *testing.T) cliproc.Client {
	return releases[slices.IndexFunc(releases, func(r release) bool { return r.name == "cac064ac" })].command(t)
}
