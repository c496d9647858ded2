package quorum

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// The early nodes must not be quarantined for the lack of the late one.
func TestInitWaitsForANodeThatStartsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankNodes(t, 3)
		c.nodes[2].Down(true)
		time.AfterFunc(8*time.Second, func() { c.nodes[2].Down(false) })
		mustInit(t, c.open(nil))
	})
}

func TestInitEndsItsWaitAndNamesTheCause(t *testing.T) {
	const patience = 1100 * time.Millisecond
	for _, c := range []struct {
		name    string
		config  Config
		timeout time.Duration
		want    time.Duration
	}{
		{"ConnectWait", Config{ConnectWait: patience}, time.Hour, patience},
		{"best effort", Config{ConnectWait: patience, BestEffort: true}, time.Hour, patience},
		{"FailFast", Config{FailFast: true}, time.Hour, 0},
		{"the context", Config{}, patience, patience},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newBlankNodes(t, 1)
			cluster.nodes[0].Down(true)
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			began := time.Now()
			err := cluster.openWith(&c.config, nil).Init(ctx, backend.InitOptions{})[0].Err
			if took := time.Since(began); took != c.want || !errors.Is(err, lockerr.ErrNoQuorum) || !strings.Contains(err.Error(), "connection refused") {
				t.Errorf("%s: %v after %v, want the node's own error after %v", c.name, err, took, c.want)
			}
		})
	}
}

func TestCloseEndsTheWaitOfInit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankNodes(t, 1)
		c.nodes[0].Down(true)
		b := c.open(nil)
		began := time.Now()
		time.AfterFunc(time.Second, func() { _ = b.Close(t.Context()) })
		if err := b.Init(t.Context(), backend.InitOptions{})[0].Err; err == nil || time.Since(began) != time.Second {
			t.Errorf("%v after %v, want an error after 1s", err, time.Since(began))
		}
	})
}

func TestAReplicaAtFirstContactIsUnfitAfterAShortWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var role helloRewriter
		role.setRewrite(asReplica)
		b := newMemCluster(t, 1).open(func(_ int, n *memnode.Client) Node { return n.On(memnode.Hello, role.hello) })
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Second})
		if !errors.Is(err, lockerr.ErrUnfit) || errors.Is(err, lockerr.ErrNoQuorum) {
			t.Errorf("got %v, want only ErrUnfit", err)
		}
	})
}

func asReplica(r *protocol.HelloReply) error {
	r.Role, r.Master = "slave", "x:1"
	return nil
}

func TestAReplicaAtFirstContact(t *testing.T) {
	const connectWait = 10 * time.Second
	for _, c := range []struct {
		name          string
		config        Config
		promotedAfter time.Duration
		want          error
		takes         time.Duration
		inspectsFirst bool
	}{
		{"promoted", Config{}, 8 * time.Second, nil, 8 * time.Second, false},
		{"promoted, after Inspect", Config{}, 8 * time.Second, nil, 8 * time.Second, true},
		{"promoted, in best-effort mode", Config{BestEffort: true}, 8 * time.Second, nil, 8 * time.Second, false},
		{"never promoted", Config{}, time.Hour, lockerr.ErrUnfit, connectWait, false},
		{"FailFast", Config{FailFast: true}, time.Hour, lockerr.ErrUnfit, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var role helloRewriter
			role.setRewrite(asReplica)
			defer time.AfterFunc(c.promotedAfter, func() { role.setRewrite(nil) }).Stop()
			b := newMemCluster(t, 1).openWith(&c.config, func(_ int, n *memnode.Client) Node { return n.On(memnode.Hello, role.hello) })
			began := time.Now()
			if c.inspectsFirst {
				_, _ = b.Inspect(t.Context(), "x") // leaves a refusal behind
			}
			_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
			if errors.Is(err, lockerr.ErrNoQuorum) {
				t.Errorf("%s: %v, which a program would retry for ever", c.name, err)
			}
			latest := c.takes + wait.LastingBackoff(c.takes) + maxDownBackoff
			if c.config.BestEffort {
				latest += client.LossPause
			}
			if took := time.Since(began); !errors.Is(err, c.want) || took < c.takes || took > latest {
				t.Errorf("%s: %v after %v, want %v after %v", c.name, err, took, c.want, c.takes)
			}
		})
	}
}
