package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
)

// defaultQuarantine is the length of a quarantine with the default Config.
const defaultQuarantine = 45300 * time.Millisecond

// restartEmpty restarts the named nodes without their data. It lets background hellos finish first, because an idle
// client that handles a reply after the connection has closed sends its next hello only after minIdleSpacing.
func (c *letteredCluster) restartEmpty(names string) {
	synctest.Wait()
	for name := range strings.SplitSeq(names, "") {
		c.at[name].Restart(false)
	}
}

// noticedLoss initialises the nodes and restarts them empty. It returns the client, which has noticed that.
func (c *letteredCluster) noticedLoss(names string, cfg Config) *Backend {
	b := c.openAndInit(names, cfg)
	c.acquireAndRelease(b, "x")
	c.restartEmpty(names)
	time.Sleep(time.Second)
	return b
}

// tryOnce asks for a lock without waiting for a quarantine, and returns the error.
func (c *letteredCluster) tryOnce(b *Backend) error {
	l, err := b.Acquire(c.t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: 100 * time.Millisecond})
	if err == nil {
		_ = l.Release(c.t.Context())
	}
	return err
}

// briefly returns a context that lets Init do everything except wait for a quarantine.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

// wantRestored checks that Init has stored the configuration, and was interrupted with about left to wait.
func (c *letteredCluster) wantRestored(states []backend.NodeState, left time.Duration) {
	c.t.Helper()
	for _, s := range states {
		if !errors.Is(s.Err, lockerr.ErrQuarantined) || s.Standing != standingQuarantined || (s.Left-left).Abs() > 3*time.Second {
			c.t.Errorf("Init returned %+v, want ErrQuarantined and a quarantine of %v", s, left)
		}
		if guard, _, _ := c.at[s.Node].Get("redlock:node"); protocol.Heeded(guard).Conf == protocol.NoConf {
			c.t.Errorf("%s has the guard %q, want a binding configuration", s.Node, guard)
		}
	}
}

// wantLockAfter checks that b gets a lock no earlier than d after began, and not much later.
func (c *letteredCluster) wantLockAfter(b *Backend, began time.Time, d time.Duration) {
	c.t.Helper()
	_ = c.acquire(b, "x").Release(c.t.Context())
	if took := time.Since(began); took < d || took > d+client.HelloInterval+3*time.Second {
		c.t.Errorf("locks resumed %v after the loss, want %v", took, d)
	}
}

// wantNoAdviceToInit checks the errors and the findings of a client that did not see the loss itself.
func (c *letteredCluster) wantNoAdviceToInit(b *Backend) {
	c.t.Helper()
	if err := c.tryOnce(b); !errors.Is(err, lockerr.ErrQuarantined) || errors.Is(err, lockerr.ErrUndeclared) || strings.Contains(err.Error(), "init") {
		c.t.Errorf("Acquire returned %v, want ErrQuarantined without the advice to run init", err)
	}
	findings, err := b.Doctor(c.t.Context())
	advisesInit := func(f backend.Finding) bool {
		return strings.Contains(strings.ReplaceAll(f.Remedy, "init --force", ""), "redlock init")
	}
	if errors.Is(err, lockerr.ErrUndeclared) || slices.ContainsFunc(findings, advisesInit) {
		c.t.Errorf("Doctor returned %v and %+v, want no advice to run init", err, findings)
	}
}

// All nodes restart empty. Whatever the client from before is doing, and whether or not a new client is faster,
// Init leaves the quarantine as long as it was.
func TestInitAfterANoticedLoss(t *testing.T) {
	activities := map[string]func(c *letteredCluster, b *Backend){
		"idle":    func(c *letteredCluster, b *Backend) { c.acquireAndRelease(b, "x") },
		"holding": func(c *letteredCluster, b *Backend) { c.hold(b, "held", 30*time.Second) },
		"waiting": func(c *letteredCluster, b *Backend) {
			for _, n := range c.at {
				n.Set("redlock:{y}", "held", time.Hour)
			}
			go b.Acquire(c.t.Context(), contract.Request{Name: "y", TTL: time.Second})
			synctest.Wait()
		},
	}
	for _, names := range []string{"a", "abc", "abcde"} {
		for activity, begin := range activities {
			for _, newcomerFirst := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/newcomer first %v", names, activity, newcomerFirst), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := newLetteredCluster(t)
						c.openAndInit(names, Config{})
						witness, newcomer := c.open(names, Config{}), c.open(names, Config{})
						begin(c, witness)
						if newcomerFirst {
							c.restartBehindNewcomer(names, newcomer)
						} else {
							c.restartEmpty(names)
						}
						lost := time.Now()
						time.Sleep(2 * time.Second)
						c.wantNoAdviceToInit(newcomer)
						for range 2 {
							c.wantRestored(c.open(names, Config{}).Init(briefly(t), backend.InitOptions{}), defaultQuarantine-time.Since(lost))
							time.Sleep(10 * time.Second)
						}
						c.wantLockAfter(newcomer, lost, defaultQuarantine-time.Second)
						c.settle(newcomer)
						for name, n := range c.at {
							if record, _, ok := n.Get("redlock:lost"); ok {
								t.Errorf("%s still has the record %q", name, record)
							}
						}
					})
				})
			}
		}
	}
}

// restartBehindNewcomer restarts the nodes empty, and has a new client begin their quarantine before any other.
func (c *letteredCluster) restartBehindNewcomer(names string, newcomer *Backend) {
	for name := range strings.SplitSeq(names, "") {
		c.at[name].Down(true)
	}
	time.Sleep(500 * time.Millisecond) // the other clients now back off between their dials
	c.restartEmpty(names)
	for name := range strings.SplitSeq(names, "") {
		c.at[name].Down(false)
		if r, err := c.at[name].Hello(c.t.Context(), newcomer.roster.NewHello(protocol.IntentCheck)); err != nil || !r.Changed {
			c.t.Fatalf("got %+v and %v, want a new quarantine", r, err)
		}
	}
}

// A running client stops advising init when another records the loss, although the guard stays the same.
func TestALossIsRecordedDuringTheQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		witness, newcomer := c.openAndInit("abc", Config{}), c.open("abc", Config{})
		c.restartEmpty("abc")
		lost := time.Now()
		if err := c.tryOnce(newcomer); !errors.Is(err, lockerr.ErrUndeclared) {
			t.Errorf("got %v, want ErrUndeclared", err)
		}
		time.Sleep(20 * time.Second)
		_ = c.tryOnce(newcomer)
		_ = c.tryOnce(witness)
		time.Sleep(maxPollInterval)
		c.wantNoAdviceToInit(newcomer)
		c.wantRestored(c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{}), defaultQuarantine-time.Since(lost))
		c.wantLockAfter(newcomer, lost, defaultQuarantine)
	})
}

func TestInitAfterALossThatOnlyItsOwnClientKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{})
		c.restartEmpty("abc")
		c.wantRestored(b.Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
	})
}

// The loss is recorded on one node, because the client that noticed it cannot reach the others.
func TestOneRecordOfALossCoversAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		witness := c.openAndInit("abc", Config{})
		c.restartEmpty("abc")
		c.at["b"].Down(true)
		c.at["c"].Down(true)
		_ = c.tryOnce(witness)
		_ = witness.Close(t.Context())
		if s := c.open("abc", Config{FailFast: true}).Init(briefly(t), backend.InitOptions{})[0]; !errors.Is(s.Err, lockerr.ErrQuarantined) {
			t.Errorf("got %+v, want ErrQuarantined while other nodes may have a different configuration", s)
		}
		c.at["b"].Down(false)
		c.at["c"].Down(false)
		c.wantNoAdviceToInit(c.open("abc", Config{}))
		c.wantRestored(c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
	})
}

// One of three nodes has lost its data. Locks work, so Init succeeds at once, and leaves the node to the clients.
func TestInitAfterTheLossOfOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{})
		c.acquireAndRelease(b, "x")
		c.restartEmpty("c")
		time.Sleep(time.Second)
		c.open("abc", Config{Quorum: 3}).Init(t.Context(), backend.InitOptions{Force: true})
		s := c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{})[2]
		if guard, _, _ := c.at["c"].Get("redlock:node"); s.Err != nil || s.Standing != standingQuarantined || protocol.Heeded(guard).Conf != protocol.NoConf {
			t.Errorf("Init returned %+v and left the guard %q, want a quarantine without an error or a configuration", s, guard)
		}
		c.settle(b)
		c.wantStandings(b, "ok ok ok")
	})
}

// The quarantine covers the longer of the lost MaxTTL and the new one.
func TestInitWithAnotherMaxTTLAfterALoss(t *testing.T) {
	for _, ttls := range [][2]time.Duration{{time.Minute, 2 * time.Second}, {2 * time.Second, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			lost := time.Now()
			c.noticedLoss("abc", Config{MaxTTL: ttls[0]})
			after := c.open("abc", Config{MaxTTL: ttls[1]})
			c.wantRestored(after.Init(briefly(t), backend.InitOptions{}), 2*defaultQuarantine)
			c.wantLockAfter(after, lost, 2*defaultQuarantine)
		})
	}
}

func TestOnlyForceEndsTheQuarantineAfterALoss(t *testing.T) {
	for _, plainFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			witness := c.noticedLoss("abc", Config{})
			if plainFirst {
				c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{})
			}
			for _, s := range c.open("abc", Config{}).Init(t.Context(), backend.InitOptions{Force: true}) {
				if s.Err != nil || s.Standing != "ok" {
					t.Errorf("Init returned %+v, want a voting node", s)
				}
			}
			c.acquireAndRelease(witness, "x")
		})
	}
}

func TestInitMarksANodeAsDurableAfterALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.at["a"].Durable(true)
		lost := time.Now()
		witness := c.noticedLoss("a", Config{})
		c.wantRestored(c.open("a", Config{}).Init(briefly(t), backend.InitOptions{Durable: true}), defaultQuarantine)
		c.at["a"].Restart(true) // the mark must not end the quarantine
		c.wantLockAfter(witness, lost, defaultQuarantine)
		c.at["a"].Restart(true)
		c.acquireAndRelease(witness, "x")
	})
}

func TestReconfigureAfterARecordedLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{})
		c.acquireAndRelease(b, "x")
		c.restartEmpty("c")
		time.Sleep(time.Second)
		after := c.open("abc", Config{MaxTTL: 2 * time.Second})
		c.reconfigure(after, "")
		c.wantLockAfter(after, time.Now(), defaultQuarantine)
	})
}

func TestTheLossOfASelfStoredConfigurationIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		_ = c.acquire(c.open("a", Config{}), "x").Release(t.Context())
		c.restartEmpty("a")
		time.Sleep(time.Second)
		c.wantRestored(c.open("a", Config{}).Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
	})
}

// Best effort ignores quarantines, so it neither records a loss nor waits after one.
func TestBestEffortBesideALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		bestEffort := c.open("a", Config{BestEffort: true})
		witness := c.openAndInit("a", Config{})
		c.acquireAndRelease(bestEffort, "x")
		c.restartEmpty("a")
		c.acquireAndRelease(bestEffort, "x")
		if record, _, ok := c.at["a"].Get("redlock:lost"); ok {
			t.Errorf("best effort has recorded %q", record)
		}
		c.wantRestored(witness.Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
		c.acquireAndRelease(c.open("a", Config{BestEffort: true}), "x")
	})
}

// The record of a longer MaxTTL appears at any step of Init.
func TestALossIsRecordedDuringInit(t *testing.T) {
	for step := range time.Duration(6) {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			witness := c.openAndInit("a", Config{MaxTTL: time.Minute})
			c.restartEmpty("a")
			lost := time.Now()
			slow := c.at["a"].Client().On(memnode.Hello, func(r memnode.Request) { time.AfterFunc(100*time.Millisecond, r.Pass) })
			time.AfterFunc(50*time.Millisecond+step*100*time.Millisecond, func() { c.noticeLossAndExit(witness) })
			mustInit(t, c.openNodes([]Node{slow}, Config{}))
			wantTook(t, lost, 2*defaultQuarantine)
		})
	}
}

// An earlier version has ended the quarantine and left its record behind. An operator then removes the configuration.
func TestTheRecordOfAnEarlierLossDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.at["a"].Set("redlock:lost", "5f 30000 0", 0)
		b := c.open("a", Config{})
		if err := c.tryOnce(b); !errors.Is(err, lockerr.ErrUndeclared) {
			t.Errorf("got %v, want ErrUndeclared", err)
		}
		c.openAndInit("a", Config{})
		c.wantStandings(b, "ok")
	})
}

// Leases from before a change of max-ttl may still be held when the node loses its data. The client that knows this
// notices the loss before Init, or after an Init that followed the record of a client that does not know it.
func TestInitKeepsTheQuarantineOfAReconfiguration(t *testing.T) {
	short := Config{MaxTTL: 2 * time.Second}
	for _, witnessIsLate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			_ = c.openAndInit("a", Config{MaxTTL: time.Minute}).Close(t.Context())
			witness := c.open("a", short)
			c.reconfigure(c.open("a", short), "")
			witness.Nodes(t.Context())
			c.restartEmpty("a")
			lost := time.Now()
			if witnessIsLate {
				c.noticeLossAndExit(c.noticedLoss("a", short))
				c.open("a", short).Init(briefly(t), backend.InitOptions{})
			}
			c.noticeLossAndExit(witness)
			after := c.open("a", short)
			c.wantRestored(after.Init(briefly(t), backend.InitOptions{}), 2*defaultQuarantine)
			c.wantLockAfter(after, lost, 2*defaultQuarantine)
		})
	}
}

// A client that has seen max-ttl lowered long ago must not impose the old length on the others.
func TestTheQuarantineOfAReconfigurationIsNotInherited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		short := Config{MaxTTL: 2 * time.Second}
		c := newLetteredCluster(t)
		_ = c.openAndInit("a", Config{MaxTTL: time.Minute}).Close(t.Context())
		witness := c.open("a", short)
		c.reconfigure(c.open("a", short), "")
		c.wantLockAfter(witness, time.Now(), 2*defaultQuarantine)
		time.Sleep(3 * defaultQuarantine)
		c.restartEmpty("a")
		lost := time.Now()
		c.noticeLossAndExit(witness)
		after := c.open("a", short)
		after.Init(briefly(t), backend.InitOptions{})
		c.wantLockAfter(after, lost, 3*time.Second)
	})
}

// noticeLossAndExit has b record the loss on the nodes that it reaches, and closes b.
func (c *letteredCluster) noticeLossAndExit(b *Backend) {
	_ = c.tryOnce(b)
	_ = b.Close(c.t.Context())
}

// A new client has another max-ttl than the one that was lost. It waits for the longer, without Init, even if the
// record appears late or on only one node.
func TestANewClientRespectsTheRecordOfALoss(t *testing.T) {
	for _, test := range []struct {
		name          string
		lostTTL       time.Duration
		delay, length time.Duration
		unreached     []string
	}{
		{name: "at once", lostTTL: time.Minute, length: 2 * defaultQuarantine},
		{name: "late", lostTTL: time.Minute, delay: 44 * time.Second, length: 2 * defaultQuarantine},
		{name: "late on one node", lostTTL: time.Minute, delay: 44 * time.Second, length: 2 * defaultQuarantine, unreached: []string{"b", "c"}},
		{name: "shorter than the default", lostTTL: 10 * time.Second, length: defaultQuarantine},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLetteredCluster(t)
				witness := c.openAndInit("abc", Config{MaxTTL: test.lostTTL})
				newcomer := c.open("abc", Config{MaxTTL: 2 * time.Second})
				c.restartEmpty("abc")
				lost := time.Now()
				_ = newcomer.Ping(t.Context())
				time.Sleep(test.delay)
				for _, p := range witness.peers {
					if !slices.Contains(test.unreached, p.node.Name()) {
						_, _ = p.SayHello(t.Context(), witness.roster.NewHello(protocol.IntentCheck))
					}
				}
				time.Sleep(test.length - test.delay - 2*time.Second)
				c.wantStandings(newcomer, "quarantined quarantined quarantined")
				c.wantLockAfter(newcomer, lost, test.length)
			})
		})
	}
}

// Node c has missed the change that replaced it, and the other nodes of its configuration lose their data.
func TestInitDoesNotReviveAReplacedConfiguration(t *testing.T) {
	for _, emptied := range []string{"ab", "abc"} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			old := c.openAndInit("abc", Config{})
			c.at["c"].Down(true)
			current := c.open("abd", Config{})
			c.reconfigure(current, "c")
			c.settle(current)
			if emptied == "abc" {
				old.Nodes(t.Context()) // only its memory of the newer configuration can then stop it
			} else {
				old = c.open("abc", Config{})
			}
			c.restartEmpty(emptied)
			c.noticeLossAndExit(current)
			c.at["c"].Down(false)
			for _, s := range old.Init(briefly(t), backend.InitOptions{})[:2] {
				c.wantNotRestored(s)
			}
		})
	}
}

// wantNotRestored checks that Init has failed, and left the node in quarantine without a configuration.
func (c *letteredCluster) wantNotRestored(s backend.NodeState) {
	c.t.Helper()
	guard, _, _ := c.at[s.Node].Get("redlock:node")
	if !errors.Is(s.Err, lockerr.ErrQuarantined) || protocol.Heeded(guard).Conf != protocol.NoConf {
		c.t.Errorf("Init returned %+v and left the guard %q, want ErrQuarantined and no configuration", s, guard)
	}
}

// Waiting does not end this quarantine, because no node knows the tokens.
func TestInitFailsAfterALossWithCounterOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.noticedLoss("a", Config{CounterOnly: true})
		c.wantNotRestored(c.open("a", Config{CounterOnly: true}).Init(briefly(t), backend.InitOptions{})[0])
	})
}

func TestTheQuarantineAfterInitElapsesUnwatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{})
		c.restartEmpty("abc")
		c.wantRestored(b.Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
		_ = b.Close(t.Context())
		lost := time.Now()
		time.Sleep(30 * time.Second)
		c.wantLockAfter(c.open("abc", Config{}), lost, defaultQuarantine)
	})
}

// An Init has restored only one node before it was interrupted.
func TestInitCompletesAnInterruptedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.noticedLoss("abc", Config{})
		c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{})
		c.restartEmpty("bc")
		c.wantRestored(c.open("abc", Config{}).Init(briefly(t), backend.InitOptions{}), defaultQuarantine)
	})
}
