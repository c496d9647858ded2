package quorum

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// logLines is an io.Writer that records log lines.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// about returns the lines about a node.
func (l *logLines) about(node string) (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if strings.Contains(line, "node="+node+" ") || strings.Contains(line, "server="+node+" ") {
			lines = append(lines, line)
		}
	}
	return lines
}

// While a caller waits it is told which nodes are unavailable, and why.
func TestAWaitNamesTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		lost := make(chan error, 100)
		b, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client().On(memnode.Hello, (&helloRewriter{rewrite: evicting}).hello)}, &Config{
			Logger: slog.New(slog.DiscardHandler),
			Observer: func(e backend.Event) {
				if e.Kind == backend.EventAttemptLost {
					lost <- e.Err
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		ms[0].Down(true)
		var waits []error
		_, err = b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Second, OnWait: func(w backend.Wait) {
			waits = append(waits, w.Err)
		}})
		if err == nil {
			t.Fatal("Acquire succeeded, although two of three nodes are unavailable")
		}
		for _, told := range []error{waits[0], <-lost} {
			for _, want := range []string{"no quorum", "a failed, connection refused", "c failed"} {
				if !strings.Contains(told.Error(), want) {
					t.Errorf("got %v, want it to contain %q", told, want)
				}
			}
			if !errors.Is(told, lockerr.ErrNoQuorum) {
				t.Errorf("got %v, want ErrNoQuorum", told)
			}
		}
		_ = b.Close(t.Context())
	})
}

// The log and the errors say why a node does not vote. They suggest init only if all nodes are blank, which
// is also the only case in which the length of earlier leases is unknown.
func TestWhyANodeDoesNotVote(t *testing.T) {
	declared := func(t *testing.T, b *Backend) { b.Init(t.Context(), backend.InitOptions{Force: true}) }
	for name, test := range map[string]struct {
		before  func(t *testing.T, c *letteredCluster)
		log     string
		err     string
		declare bool
	}{
		"new": {
			before: func(*testing.T, *letteredCluster) {},
			// The line of whichever node answers last has the advice to run init.
			log: `reason="no redlock data`, err: "all 3 nodes (no redlock data: new, or emptied); locks are paused for 4", declare: true,
		},
		"lost its data": {
			before: func(t *testing.T, c *letteredCluster) {
				declared(t, c.open("abc", Config{}))
				c.at["a"].Wipe()
				c.at["b"].Down(true)
			},
			log: "it may have forgotten leases", err: "a (restarted empty or lost its data); locks are paused for 4",
		},
		"restarted": {
			before: func(t *testing.T, c *letteredCluster) {
				declared(t, c.open("abc", Config{}))
				c.at["a"].Restart(true)
				c.at["b"].Down(true)
			},
			log: "it may have forgotten leases", err: "a (restarted, or its data was replaced); locks are paused for 4",
		},
		"reconfigured": {
			before: func(t *testing.T, c *letteredCluster) {
				declared(t, c.open("ab", Config{}))
				c.reconfigure(c.open("abc", Config{}), "")
			},
			log: "leases of another configuration may still be held", err: "all 3 nodes (was given another configuration)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLetteredCluster(t)
				test.before(t, c)
				log := &logLines{}
				b, err := New(c.nodes("abc"), &Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
				if err != nil {
					t.Fatal(err)
				}
				_, err = b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Second})
				if err == nil || !strings.Contains(err.Error(), test.err) {
					t.Errorf("error %v\nwant %s", err, test.err)
				}
				lines := log.about("a")
				if len(lines) != 1 || !strings.Contains(lines[0], test.log) {
					t.Fatalf("log %q, want %s", lines, test.log)
				}
				for hint, text := range map[string]string{"init": err.Error() + lines[0], "at most": err.Error()} {
					if strings.Contains(text, hint) != test.declare {
						t.Errorf("got %q, want it to contain %q: %v", text, hint, test.declare)
					}
				}
				_ = b.Close(t.Context())
			})
		})
	}
}

// keepLockBusy makes processes take turns holding the lock for a millisecond each, until stop is called.
func (c *memCluster) keepLockBusy(processes int) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	q := &waiters{cluster: c}
	for range processes {
		b := c.open(nil)
		q.wg.Go(func() {
			for ctx.Err() == nil {
				l := c.acquire(b, request10s)
				time.Sleep(time.Millisecond)
				_ = l.Release(context.Background())
			}
		})
	}
	return func() {
		cancel()
		q.wg.Wait()
	}
}

// No two nodes name the same holder, because some always have the next one already. The caller is still told
// that the lock is held.
func TestATimeoutOnABusyLockIsNotAnOutage(t *testing.T) {
	for _, tt := range []struct {
		what        string
		nodes, down int
	}{{"four", 4, 0}, {"one of three is down", 3, 1}} {
		t.Run(tt.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, tt.nodes)
				for i, m := range c.nodes {
					m.Delay(time.Duration(1+i%2*4) * time.Millisecond)
				}
				for _, m := range c.nodes[:tt.down] {
					m.Down(true)
				}
				stop := c.keepLockBusy(60)
				time.Sleep(time.Second)
				b := c.open(nil)
				var wg sync.WaitGroup
				for range 100 {
					wg.Go(func() {
						r := request10s
						r.Wait = 50 * time.Millisecond
						r.OnWait = func(w backend.Wait) {
							if w.Position >= 0 && !errors.Is(w.Err, lockerr.ErrHeld) {
								t.Errorf("OnWait got %v while queued, want ErrHeld", w.Err)
							}
						}
						if _, err := b.Acquire(t.Context(), r); !errors.Is(err, lockerr.ErrHeld) {
							t.Errorf("got %v, want ErrHeld", err)
						}
					})
					time.Sleep(5 * time.Millisecond)
				}
				wg.Wait()
				stop()
			})
		})
	}
}

// The error names the outage, and not the client that held the lock before it.
func TestAQueuedCallerReportsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		held := c.acquire(c.open(nil), request10s)
		r := request10s
		r.Wait = 3 * time.Second
		time.AfterFunc(betweenHeartbeats, func() {
			c.nodes[0].Freeze()
			c.nodes[1].Freeze()
		})
		_, err := c.open(nil).Acquire(t.Context(), r)
		if !errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %v, want ErrNoQuorum and not ErrHeld", err)
		}
		c.nodes[0].Thaw()
		c.nodes[1].Thaw()
		_ = held.Release(t.Context())
	})
}

// The test tries a range of deadlines between the holder's release and the moment when the waiter would win.
func TestAWaitThatEndsDuringARoundNamesTheLastHolder(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for late := time.Millisecond; late < 50*time.Millisecond; late += 5 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, nodes)
				r := request10s
				r.Owner = "ann"
				held := c.acquire(c.open(nil), r)
				b := c.open(nil)
				c.delay(10 * time.Millisecond)
				time.AfterFunc(betweenHeartbeats, func() { _ = held.Release(t.Context()) })
				ctx, cancel := context.WithTimeout(t.Context(), betweenHeartbeats+late)
				defer cancel()
				var wg sync.WaitGroup
				for range 2 { // the second enters the queue without a round
					wg.Go(func() {
						l, err := b.Acquire(ctx, request10s)
						if err == nil {
							time.Sleep(time.Second)
							_ = l.Release(t.Context())
						} else if !errors.Is(err, lockerr.ErrHeld) || !strings.Contains(err.Error(), `held by "ann"`) {
							t.Errorf("%d nodes, %v after the release: got %v, want an ErrHeld that names ann", nodes, late, err)
						}
					})
					time.Sleep(100 * time.Millisecond)
				}
				wg.Wait()
			})
		}
	}
}
