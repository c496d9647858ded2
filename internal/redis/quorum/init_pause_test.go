package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// wantTook checks that d has passed since began, and not much more.
func wantTook(t *testing.T, began time.Time, d time.Duration) {
	t.Helper()
	if took := time.Since(began); took < d || took > d+d/50+time.Second {
		t.Errorf("Init took %v, want %v", took, d)
	}
}

// wantReady checks that a new client gets a lock at once, and that init has stored the configuration.
func (c *letteredCluster) wantReady(names string, cfg Config) {
	c.t.Helper()
	if err := c.tryOnce(c.open(names, cfg)); err != nil {
		c.t.Errorf("after Init, Acquire returned %v, want a lock", err)
	}
	for name := range strings.SplitSeq(names, "") {
		if guard, _, _ := c.at[name].Get("redlock:node"); protocol.Heeded(guard).Conf == protocol.NoConf {
			c.t.Errorf("%s has the guard %q, want a binding configuration", name, guard)
		}
	}
}

// Nothing shows which MaxTTL empty nodes have had, so a short one does not shorten the pause.
func TestInitWaitsOnEmptyNodes(t *testing.T) {
	for _, names := range []string{"a", "abc"} {
		for maxTTL, pause := range map[time.Duration]time.Duration{0: defaultQuarantine, 2 * time.Second: defaultQuarantine, time.Hour: 120 * defaultQuarantine} {
			t.Run(fmt.Sprint(names, " ", maxTTL), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, cfg, began := newLetteredCluster(t), Config{MaxTTL: maxTTL}, time.Now()
					for _, s := range c.open(names, cfg).Init(t.Context(), backend.InitOptions{}) {
						if s.Err != nil || s.Standing != backend.StandingNew {
							t.Errorf("Init returned %+v, want a new node that votes", s)
						}
					}
					wantTook(t, began, pause)
					c.wantReady(names, cfg)
					began = time.Now()
					mustInit(t, c.open(names, cfg))
					wantTook(t, began, 0)
				})
			})
		}
	}
}

func TestInitWaitsForARunningQuarantine(t *testing.T) {
	for name, cause := range map[string]func(c *letteredCluster){
		"new":                 func(*letteredCluster) {},
		"restarted with data": func(c *letteredCluster) { c.initAndExit(); c.at["a"].Restart(true); c.at["b"].Restart(true) },
		"two restarted empty": func(c *letteredCluster) { c.initAndExit(); c.restartEmpty("ab") },
		"all restarted empty": func(c *letteredCluster) { c.initAndExit(); c.restartEmpty("abc") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, began := newLetteredCluster(t), time.Now()
				cause(c)
				c.noticeLossAndExit(c.open("abc", Config{}))
				time.Sleep(20 * time.Second)
				mustInit(t, c.open("abc", Config{}))
				wantTook(t, began, defaultQuarantine)
				c.wantReady("abc", Config{})
			})
		})
	}
}

// initAndExit makes three new nodes ready, and leaves no client that knows them.
func (c *letteredCluster) initAndExit() { _ = c.openAndInit("abc", Config{}).Close(c.t.Context()) }

func TestAnInterruptedInitIsContinued(t *testing.T) {
	for _, cause := range []error{context.Canceled, lockerr.ErrClosed, nil} {
		synctest.Test(t, func(t *testing.T) {
			c, began := newLetteredCluster(t), time.Now()
			b := c.open("abc", Config{FailFast: cause == nil})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			after := time.Duration(0)
			if cause != nil {
				after = 10 * time.Second
			}
			if cause == context.Canceled {
				time.AfterFunc(after, cancel)
			} else if cause != nil {
				time.AfterFunc(after, func() { _ = b.Close(t.Context()) })
			}
			for _, s := range b.Init(ctx, backend.InitOptions{}) {
				if !errors.Is(s.Err, lockerr.ErrQuarantined) || cause != nil && !errors.Is(s.Err, cause) {
					t.Errorf("Init returned %+v, want ErrQuarantined and %v", s, cause)
				}
			}
			wantTook(t, began, after)
			_ = b.Close(t.Context())
			time.Sleep(20 * time.Second)
			mustInit(t, c.open("abc", Config{}))
			wantTook(t, began, defaultQuarantine)
		})
	}
}

func TestManyInitsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newLetteredCluster(t), time.Now()
		c.at["b"].Delay(3 * time.Millisecond)
		c.at["c"].Delay(10 * time.Millisecond)
		var inits sync.WaitGroup
		for i := range time.Duration(20) {
			b := c.open("abc", Config{MaxTTL: 2 * time.Second})
			inits.Go(func() {
				time.Sleep(i * i * i * time.Millisecond)
				mustInit(t, b)
				wantTook(t, began, defaultQuarantine)
			})
		}
		time.Sleep(10 * time.Second)
		if err := c.tryOnce(c.open("abc", Config{BestEffort: true, MaxTTL: 2 * time.Second})); err != nil {
			t.Errorf("during the pause, best effort got %v, want a lock", err)
		}
		inits.Wait()
	})
}

func TestInitNoticesWhatHappensDuringThePause(t *testing.T) {
	const at = 20 * time.Second
	for name, test := range map[string]struct {
		event func(c *letteredCluster)
		took  time.Duration
		want  error
	}{
		"a forced Init": {func(c *letteredCluster) { c.openAndInit("a", Config{}) }, at, nil},
		"a flush":       {func(c *letteredCluster) { c.at["a"].Wipe() }, at + defaultQuarantine, nil},
		"an outage":     {func(c *letteredCluster) { c.at["a"].Down(true) }, at + 10*time.Second, lockerr.ErrNoQuorum},
		"a short outage": {func(c *letteredCluster) {
			c.at["a"].Down(true)
			time.AfterFunc(5*time.Second, func() { c.at["a"].Down(false) })
		}, defaultQuarantine, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, began := newLetteredCluster(t), time.Now()
				b := c.open("a", Config{})
				time.AfterFunc(at, func() { test.event(c) })
				if err := b.Init(t.Context(), backend.InitOptions{})[0].Err; !errors.Is(err, test.want) {
					t.Errorf("Init returned %v, want %v", err, test.want)
				}
				wantTook(t, began, test.took)
				if test.want == nil {
					c.wantReady("a", Config{})
				}
			})
		})
	}
}

// Waiting cannot recover the tokens. Init says so at once on an empty node, and otherwise when the lift is refused.
func TestInitWithCounterOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg, began := newLetteredCluster(t), Config{CounterOnly: true}, time.Now()
		s := c.open("a", cfg).Init(t.Context(), backend.InitOptions{})[0]
		c.wantNotRestored(s)
		wantTook(t, began, 0)
		if text := fmt.Sprint(s.Err); !strings.Contains(text, "if no lock was held") || !strings.Contains(text, "init --force") {
			t.Errorf("got %q, want init --force and its condition", text)
		}
		if s := c.open("a", cfg).Init(t.Context(), backend.InitOptions{Force: true})[0]; s.Err != nil || s.ByClock {
			t.Errorf("a forced Init returned %+v, want a node whose tokens rest on no clock", s)
		}
		c.at["a"].Restart(true)
		err := c.open("a", cfg).Init(t.Context(), backend.InitOptions{})[0].Err
		if !errors.Is(err, lockerr.ErrQuarantined) || !strings.Contains(err.Error(), "CounterOnly") {
			t.Errorf("got %v, want an ErrQuarantined that names CounterOnly", err)
		}
	})
}

func TestInitWithDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, durable, began := newLetteredCluster(t), backend.InitOptions{Durable: true}, time.Now()
		b := c.open("abc", Config{})
		if err := b.Init(t.Context(), durable)[0].Err; !errors.Is(err, lockerr.ErrUnfit) {
			t.Errorf("got %v, want ErrUnfit", err)
		}
		wantTook(t, began, 0)
		mustInit(t, b)
		for _, n := range c.at {
			n.Durable(true)
		}
		c.restartEmpty("c") // a quorum votes, but this node can be marked only after its quarantine
		began = time.Now()
		for _, s := range b.Init(t.Context(), durable) {
			if s.Err != nil || !s.Durable {
				t.Errorf("Init returned %+v, want a durable node", s)
			}
		}
		wantTook(t, began, defaultQuarantine)
	})
}

func TestNewNodesAreNotToldOfALoss(t *testing.T) {
	for _, names := range []string{"a", "abc"} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			var said testaid.Buffer
			cfg := Config{
				Logger:   slog.New(slog.NewTextHandler(&said, nil)),
				Observer: func(e backend.Event) { fmt.Fprintln(&said, e.Err) },
			}
			open := func() *Backend {
				b, err := New(lists.Map(strings.Split(names, ""), func(name string) Node { return c.at[name].Client() }), &cfg)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = b.Close(context.Background()) })
				return b
			}
			early := open()
			examine := func() {
				for _, b := range []*Backend{early, open()} {
					findings, err := b.Doctor(t.Context())
					fmt.Fprintln(&said, b.Nodes(t.Context()), findings, err, b.Ping(t.Context()), c.tryOnce(b))
				}
			}
			examine()
			time.AfterFunc(10*time.Second, examine)
			mustInit(t, open())
			examine()
			loss := regexp.MustCompile(`(?i).{0,80}(lost (its|their) data|has lost|server restarted|could not be recovered).{0,80}`)
			if found := loss.FindString(said.String()); found != "" {
				t.Errorf("%s: got %q, want no word of a loss", names, found)
			}
			if !regexp.MustCompile(`init waits until locks work" remaining=\d+s advice=.*only if no lock was held`).MatchString(said.String()) {
				t.Errorf("%s: want the time left and the condition for --force in the log", names)
			}
		})
	}
}
