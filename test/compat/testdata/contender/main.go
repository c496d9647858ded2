// Command contender keeps a semaphore, or overlapping sets of locks, under load until it gets SIGTERM.
// The tests build it with today's packages and with those of the latest release, so it may use only what both have.
// The variables REDLOCK_NAMESPACE and REDLOCK_BEST_EFFORT apply as they do for the command.
//
// A caller appends "enter CALLER NAME..." to the journal after it has acquired, and "leave CALLER NAME..."
// before it releases. Appends are atomic, so processes that share a journal need no clock to order them.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/postgres"
	"example.com/redlock/semaphore"
	"example.com/redlock/zookeeper"
)

var (
	url     = flag.String("url", "", "URL of the store, or those of Redis nodes with commas between them")
	path    = flag.String("journal", "", "existing file to append to")
	callers = flag.Int("callers", 1, "number of callers in a loop")
	slots   = flag.Int("slots", 0, "size of the semaphore; without it, callers lock sets")
)

const (
	shortHold = 10 * time.Millisecond
	// longHold is long enough for a waiting AcquireAll to give its other locks back.
	longHold = 300 * time.Millisecond
)

func main() {
	flag.Parse()
	// The signal cancels no call, so a caller that is stuck keeps the process from exiting.
	ctx := context.Background()
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	journal, err := os.OpenFile(*path, os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	lk, err := open(ctx, &redlock.Options{
		Namespace: os.Getenv("REDLOCK_NAMESPACE"), BestEffort: os.Getenv("REDLOCK_BEST_EFFORT") == "true",
		TTL: 30 * time.Second, NodeTimeout: 5 * time.Second, // these outlast a stall of a busy machine
	})
	must(err)
	_, err = lk.Init(ctx, &redlock.InitOptions{Force: true}) // the namespace is new
	must(err)

	var loops sync.WaitGroup
	for i := range *callers {
		c := caller{fmt.Sprintf("%d/%d", os.Getpid(), i), lk, journal, rand.New(rand.NewPCG(uint64(*callers), uint64(i)))}
		loops.Go(func() {
			for turn := 0; running.Err() == nil; turn++ {
				switch {
				case *slots > 0:
					c.useSlot(ctx)
				case i == 0 && turn%2 == 0:
					c.useSet(ctx, longHold)
				default:
					c.useSet(ctx, shortHold)
				}
			}
		})
	}
	loops.Wait()
	must(lk.Close(ctx))
}

func open(ctx context.Context, o *redlock.Options) (*redlock.Locker, error) {
	switch scheme, _, _ := strings.Cut(*url, "://"); scheme {
	case "postgres":
		return postgres.Open(ctx, *url, o)
	case "etcd":
		return etcd.Open(ctx, *url, o)
	case "zk":
		return zookeeper.Open(ctx, *url, o)
	case "redis":
		return redlock.Open(ctx, strings.Split(*url, ","), o)
	}
	return redlock.Open(ctx, []string{*url}, o)
}

type caller struct {
	id      string
	lk      *redlock.Locker
	journal *os.File
	random  *rand.Rand
}

func (c caller) useSlot(ctx context.Context) {
	const name = "partner-api"
	s, err := semaphore.New(c.lk, name, *slots)
	must(err)
	must(s.Do(ctx, nil, func(context.Context, *semaphore.Slot) error {
		c.hold(shortHold, name)
		return nil
	}))
}

// useSet locks three of five names, so that any two sets overlap.
func (c caller) useSet(ctx context.Context, d time.Duration) {
	var names []string
	for _, i := range c.random.Perm(5)[:3] {
		names = append(names, fmt.Sprint("account/", i))
	}
	set, err := c.lk.AcquireAll(ctx, names, nil)
	must(err)
	c.hold(d, names...)
	must(set.Release(ctx))
}

func (c caller) hold(d time.Duration, names ...string) {
	c.record("enter", names)
	time.Sleep(d)
	c.record("leave", names)
}

func (c caller) record(event string, names []string) {
	_, err := fmt.Fprintln(c.journal, event, c.id, strings.Join(names, " "))
	must(err)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
