package quorum

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// A job may end between a loss of data and its next renewal. It was alone unless it could not have reclaimed its lease.
func TestReleaseBeforeTheReclaim(t *testing.T) {
	const ttl = 30 * time.Second
	for name, test := range map[string]struct {
		cfg       Config
		meanwhile func(c *letteredCluster, names string)
		want      error
	}{
		"alone":      {},
		"plain keys": {cfg: Config{PlainKeys: true}, want: lockerr.ErrLost},
		"plain init came first": {meanwhile: func(c *letteredCluster, names string) {
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
			defer cancel()
			c.open(names, Config{}).Init(ctx, backend.InitOptions{})
		}},
		"the pause was ended": {want: lockerr.ErrLost, meanwhile: func(c *letteredCluster, names string) {
			c.openAndInit(names, Config{})
		}},
		"a best-effort rival came and went": {want: lockerr.ErrLost, meanwhile: func(c *letteredCluster, names string) {
			rival, err := c.open(names, Config{BestEffort: true}).Acquire(c.t.Context(), contract.Request{Name: "x", TTL: ttl})
			if err != nil {
				c.t.Fatal(err)
			}
			if err := rival.Release(c.t.Context()); err != nil {
				c.t.Fatal(err)
			}
		}},
	} {
		for _, loss := range []struct {
			names string
			flush bool // which the holder does not notice
		}{{"a", false}, {"a", true}, {"abc", false}, {"abc", true}} {
			names := loss.names
			runOnLetteredCluster(t, fmt.Sprint(name, " on ", names, " flush=", loss.flush), func(c *letteredCluster) {
				l, err := c.openAndInit(names, test.cfg).Acquire(c.t.Context(), contract.Request{Name: "x", TTL: ttl})
				if err != nil {
					c.t.Fatal(err)
				}
				time.Sleep(time.Second)
				if loss.flush {
					for _, name := range names {
						c.at[string(name)].Wipe()
					}
				} else {
					c.restartEmpty(names)
				}
				time.Sleep(time.Second)
				if test.meanwhile != nil {
					test.meanwhile(c, names)
				}
				if err := l.Release(c.t.Context()); !errors.Is(err, test.want) {
					c.t.Errorf("Release returned %v, want %v", err, test.want)
				}
				if _, _, stored := c.at["a"].Get(keyOfX); stored && names == "a" {
					c.t.Error("the only server has the key when Release returns, want it released")
				}
				synctest.Wait() // for the nodes beyond a quorum
				if s, err := c.open(names, test.cfg).Inspect(c.t.Context(), "x"); err != nil || s.Held || s.Partial {
					c.t.Errorf("got %+v and %v, want no key to remain", s, err)
				}
			})
		}
	}
}

func TestReleaseNeedsOnlyAQuorumToReclaim(t *testing.T) {
	for name, refuse := range map[string]func(c *letteredCluster){
		"promoted": func(c *letteredCluster) { c.at["c"].Wipe(); c.at["c"].Promote() },
		"deleted":  func(c *letteredCluster) { c.at["c"].Delete(keyOfX) },
	} {
		runOnLetteredCluster(t, name, func(c *letteredCluster) {
			h := c.hold(c.openAndInit("abc", Config{}), "x", 30*time.Second)
			time.Sleep(time.Second)
			c.restartEmpty("ab")
			refuse(c)
			time.Sleep(time.Second)
			c.at["a"].DelayReplies(time.Millisecond) // so that c answers first
			c.at["b"].DelayReplies(time.Millisecond)
			if err := h.Release(c.t.Context()); err != nil {
				c.t.Errorf("Release returned %v, want success, because the lease could have continued on a and b", err)
			}
		})
	}
}

func TestCloseLetsAReleaseReclaim(t *testing.T) {
	runOnLetteredCluster(t, "a", func(c *letteredCluster) {
		b := c.openAndInit("a", Config{})
		h := c.hold(b, "x", 30*time.Second)
		time.Sleep(time.Second)
		c.restartEmpty("a")
		time.Sleep(time.Second)
		c.at["a"].DelayReplies(3 * time.Millisecond)
		released := make(chan error)
		go func() { released <- h.Release(c.t.Context()) }()
		synctest.Wait()
		if err := errors.Join(b.Close(c.t.Context()), <-released); err != nil {
			c.t.Errorf("Close and Release returned %v, want success", err)
		}
		if _, _, stored := c.at["a"].Get(keyOfX); stored {
			c.t.Error("the server has the key, want it released")
		}
	})
}
