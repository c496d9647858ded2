//go:build linux

package metrics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"example.com/redlock"
	redlockotel "example.com/redlock/contrib/otel"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
	"example.com/redlock/test/internal/fixture"
)

func newProvider() (trace.TracerProvider, *tracetest.InMemoryExporter) {
	exporter := tracetest.NewInMemoryExporter()
	return sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter), sdktrace.WithSampler(sdktrace.AlwaysSample())), exporter
}

// attributeOf returns the value of the attribute "redlock."+key, or "".
func attributeOf(s tracetest.SpanStub, key string) string {
	set := attribute.NewSet(s.Attributes...)
	value, _ := set.Value(attribute.Key("redlock." + key))
	return value.AsString()
}

// traced is a traced Locker in virtual time, on a store that answers at once.
type traced struct {
	*testing.T
	lk *redlock.Locker
	// setDown begins or ends an outage.
	setDown func(bool)

	began     time.Time
	tracer    trace.Tracer
	exporter  *tracetest.InMemoryExporter
	overloads atomic.Int64
	// callers maps the ID of each caller's span to its name.
	callers sync.Map
	running sync.WaitGroup
}

// engines set lk and setDown.
var engines = map[string]func(*traced, *redlock.Options){
	"Redis": func(f *traced, o *redlock.Options) {
		lk, service := locktest.New(f.T, 1, o)
		f.lk, f.setDown = lk, service.Nodes[0].Down
	},
	"driver": func(f *traced, o *redlock.Options) {
		var down atomic.Bool
		way := func(_ context.Context, _ string, arrive func() error) error {
			if down.Load() {
				return errors.New("down")
			}
			return arrive()
		}
		config, err := driver.Configure(o)
		fixture.Must(f, err)
		f.lk, err = driver.NewLocker(&memstore.Client{Service: &memstore.Service{}, Way: way}, config)
		fixture.Must(f, err)
		f.setDown = down.Store
	},
}

func onBothEngines(t *testing.T, test func(*traced)) {
	t.Parallel()
	for name, open := range engines {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				provider, exporter := newProvider()
				f := &traced{T: t, tracer: provider.Tracer("test"), exporter: exporter}
				traces := redlockotel.Observer(provider)
				open(f, &redlock.Options{ConnectWait: 2 * time.Second, Observer: func(e redlock.Event) {
					if e.Kind == redlock.EventOverloadBegan {
						f.overloads.Add(1)
					}
					traces(e)
				}})
				defer func() {
					f.setDown(false)
					fixture.Must(t, f.lk.Close(t.Context()))
				}()
				f.began = time.Now()
				test(f)
			})
		})
	}
}

// caller returns a context with a span of its own. That span never ends, so it is not exported.
func (f *traced) caller(name string) context.Context {
	ctx, span := f.tracer.Start(f.Context(), name)
	f.callers.Store(span.SpanContext().SpanID(), name)
	return ctx
}

// start runs a caller in the background, and returns when it is blocked.
func (f *traced) start(caller string, call func(context.Context)) {
	f.running.Go(func() { call(f.caller(caller)) })
	synctest.Wait()
}

// startHolder starts a caller that waits for a lock and holds it for d.
func (f *traced) startHolder(caller, name string, d time.Duration) {
	f.start(caller, func(ctx context.Context) { f.is(f.lk.Do(ctx, name, nil, workFor(d)), nil) })
}

func workFor(d time.Duration) func(context.Context, *redlock.Lease) error {
	return func(context.Context, *redlock.Lease) error {
		time.Sleep(d)
		return nil
	}
}

func (f *traced) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Errorf("got the error %v, want %v", err, want)
	}
}

// want waits for all callers, and compares the spans with lines in any order. Each line has the parent,
// the span, the lock, the start and the end, and then how it ended.
func (f *traced) want(lines ...string) {
	f.Helper()
	f.running.Wait()
	synctest.Wait()
	var got []string
	for _, s := range f.exporter.GetSpans() {
		parent, _ := f.callers.Load(s.Parent.SpanID())
		line := fmt.Sprintf("%v %s %s %v-%v %s %s", parent, strings.TrimPrefix(s.Name, "redlock."), attributeOf(s, "name"),
			s.StartTime.Sub(f.began), s.EndTime.Sub(f.began), attributeOf(s, "outcome"), attributeOf(s, "loss"))
		line = strings.TrimSpace(line)
		if s.Status.Code == codes.Error {
			line += " FAILED"
		}
		got = append(got, line)
	}
	slices.Sort(got)
	slices.Sort(lines)
	if !slices.Equal(got, lines) {
		f.Errorf("the spans are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(lines, "\n"))
	}
}

func TestTracesOfCallersInAQueue(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		f.startHolder("A", "x", 3*time.Second)
		time.Sleep(time.Second)
		f.startHolder("B", "x", time.Minute)
		f.want("A wait x 0s-0s acquired", "A hold x 0s-3s released", "B wait x 1s-3s acquired", "B hold x 3s-1m3s released")
	})
}

func TestTracesOfABusyLockFailOnlyAtADeadline(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		f.startHolder("A", "x", 5*time.Second)
		_, err := f.lk.TryAcquire(f.caller("try"), "x", nil)
		f.is(err, redlock.ErrHeld)
		_, err = f.lk.Acquire(f.caller("bounded"), "x", &redlock.AcquireOptions{Wait: time.Second})
		f.is(err, redlock.ErrHeld)

		ctx, cancel := context.WithCancel(f.caller("gone"))
		time.AfterFunc(time.Second, cancel)
		_, err = f.lk.Acquire(ctx, "x", nil)
		f.is(err, context.Canceled)

		ctx, cancel = context.WithTimeout(f.caller("late"), time.Second)
		defer cancel()
		_, err = f.lk.Acquire(ctx, "x", nil)
		f.is(err, context.DeadlineExceeded)
		f.want("A wait x 0s-0s acquired", "A hold x 0s-5s released",
			"try wait x 0s-0s held", "bounded wait x 0s-1s held", "gone wait x 1s-2s canceled", "late wait x 2s-3s timeout FAILED")
	})
}

func TestTracesOfClose(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		l, err := f.lk.Acquire(f.caller("A"), "x", nil)
		fixture.Must(f, err)
		context.AfterFunc(l.Context(), func() { fixture.Must(f, l.Release(l.Context())) })
		f.start("B", func(ctx context.Context) { f.is(f.lk.Do(ctx, "x", nil, workFor(0)), redlock.ErrClosed) })
		time.Sleep(time.Second)
		fixture.Must(f, f.lk.Close(f.caller("closer")))
		f.want("A wait x 0s-0s acquired", "A hold x 0s-1s released", "B wait x 0s-1s closed")
	})
}

// The callers of one Locker share their requests, but each must have its own spans, and no others.
func TestTracesOfASemaphore(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		const slots, hold = 2, 3 * time.Second
		s, err := semaphore.New(f.lk, "pool", slots)
		fixture.Must(f, err)
		want := make([]string, 2*8)
		for i := range len(want) / 2 {
			f.start(fmt.Sprint(i), func(ctx context.Context) {
				asked := time.Since(f.began)
				slot, err := s.Acquire(ctx, nil)
				if f.is(err, nil); err != nil {
					return
				}
				won := time.Since(f.began)
				time.Sleep(hold)
				f.is(slot.Release(ctx), nil)
				want[2*i] = fmt.Sprintf("%d wait pool %v-%v acquired", i, asked, won)
				want[2*i+1] = fmt.Sprintf("%d hold pool %v-%v released", i, won, won+hold)
			})
			time.Sleep(125 * time.Millisecond)
		}
		_, err = s.TryAcquire(f.caller("try"), nil)
		f.is(err, redlock.ErrHeld)
		refused := fmt.Sprintf("try wait pool 1s-%v held", time.Since(f.began))
		f.running.Wait()
		f.want(append(want, refused)...)
	})
}

func TestTracesOfASet(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		f.startHolder("A", "b", 100*time.Millisecond)
		set, err := f.lk.AcquireAll(f.caller("set"), []string{"a", "b", "c"}, nil)
		fixture.Must(f, err)
		time.Sleep(time.Second)
		fixture.Must(f, set.Release(f.caller("other")))
		f.want("A wait b 0s-0s acquired", "A hold b 0s-100ms released",
			"set wait a 0s-0s acquired", "set wait b 0s-100ms acquired", "set wait c 100ms-100ms acquired",
			"set hold a 0s-1.1s released", "set hold b 100ms-1.1s released", "set hold c 100ms-1.1s released")
	})
}

// On an overloaded lock, callers wait inside the Locker before they reach the store.
func TestTracesOfAnOverloadedLock(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		f.startHolder("A", "x", 4500*time.Millisecond)
		want := []string{"A wait x 0s-0s acquired", "A hold x 0s-4.5s released"}
		var mu sync.Mutex // guards want
		for i := range 20 {
			f.start(fmt.Sprint(i), func(ctx context.Context) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				asked := time.Since(f.began)
				var won time.Duration
				err := f.lk.Do(ctx, "x", nil, func(context.Context, *redlock.Lease) error {
					won = time.Since(f.began)
					time.Sleep(time.Millisecond)
					return nil
				})
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					want = append(want, fmt.Sprintf("%d wait x %v-%v timeout FAILED", i, asked, asked+time.Second))
					return
				}
				want = append(want, fmt.Sprintf("%d wait x %v-%v acquired", i, asked, won),
					fmt.Sprintf("%d hold x %v-%v released", i, won, won+time.Millisecond))
			})
			time.Sleep(240 * time.Millisecond)
		}
		f.running.Wait()
		f.want(want...)
		if f.overloads.Load() == 0 {
			f.Error("the lock was never overloaded")
		}
	})
}

func TestTracesOfAResumedLease(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		first, err := f.lk.Acquire(f.caller("A"), "x", nil)
		fixture.Must(f, err)
		time.Sleep(time.Second)
		handle, err := first.Handle()
		fixture.Must(f, err)
		time.Sleep(time.Second)
		second, err := f.lk.Resume(f.caller("B"), handle, nil)
		fixture.Must(f, err)
		time.Sleep(time.Second)
		fixture.Must(f, second.Release(f.Context()))
		_, err = f.lk.Resume(f.caller("C"), handle, nil)
		f.is(err, redlock.ErrLost)
		f.want("A wait x 0s-0s acquired", "A hold x 0s-1s moved", "B wait x 2s-2s acquired", "B hold x 2s-3s released",
			"C wait x 3s-3s error FAILED")
	})
}

// holdUntilLost acquires a lock and calls harm. It returns when the lease was lost.
func (f *traced) holdUntilLost(caller string, o *redlock.AcquireOptions, harm func()) time.Duration {
	ctx, cancel := context.WithCancel(f.caller(caller))
	l, err := f.lk.Acquire(ctx, "x", o)
	cancel() // the lease and its trace outlast the call
	fixture.Must(f, err)
	harm()
	<-l.Context().Done()
	return time.Since(f.began)
}

func TestTracesOfABrokenLease(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		breakLock := func() { fixture.Must(f, f.lk.Break(f.Context(), "x", &redlock.BreakOptions{Now: true})) }
		l, err := f.lk.Acquire(f.caller("A"), "x", &redlock.AcquireOptions{NoRenew: true})
		fixture.Must(f, err)
		time.Sleep(time.Second)
		breakLock()
		f.is(l.Release(f.Context()), redlock.ErrLost)
		lost := f.holdUntilLost("B", nil, breakLock)
		f.want("A wait x 0s-0s acquired", "A hold x 0s-1s lost removed FAILED",
			"B wait x 1s-1s acquired", fmt.Sprintf("B hold x 1s-%v lost removed FAILED", lost))
	})
}

func TestTracesOfALeaseThatIsNotRenewed(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		lost := f.holdUntilLost("A", &redlock.AcquireOptions{NoRenew: true}, func() {})
		f.want("A wait x 0s-0s acquired", fmt.Sprintf("A hold x 0s-%v lost not_renewed FAILED", lost))
	})
}

func TestTracesOfAnOutage(t *testing.T) {
	onBothEngines(t, func(f *traced) {
		var released, refused, left time.Duration
		f.start("releases", func(ctx context.Context) {
			f.is(f.lk.Do(ctx, "y", nil, workFor(time.Second)), nil)
			released = time.Since(f.began)
		})
		lost := f.holdUntilLost("A", nil, func() {
			f.setDown(true)
			f.start("tries", func(ctx context.Context) {
				_, err := f.lk.TryAcquire(ctx, "z", nil)
				f.is(err, redlock.ErrNoQuorum)
				refused = time.Since(f.began)
			})
			f.start("gone", func(ctx context.Context) {
				ctx, cancel := context.WithCancel(ctx)
				time.AfterFunc(time.Second, cancel)
				f.is(f.lk.Do(ctx, "z", nil, workFor(0)), context.Canceled)
				left = time.Since(f.began)
			})
		})
		f.running.Wait()
		f.want("A wait x 0s-0s acquired", fmt.Sprintf("A hold x 0s-%v lost expired FAILED", lost),
			"releases wait y 0s-0s acquired", fmt.Sprintf("releases hold y 0s-%v no_quorum FAILED", released),
			fmt.Sprintf("tries wait z 0s-%v no_quorum FAILED", refused), fmt.Sprintf("gone wait z 0s-%v no_quorum FAILED", left))
	})
}
