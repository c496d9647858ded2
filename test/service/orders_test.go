//go:build unix

package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

// instance is one process of examples/orders.
type instance struct {
	cmd         *exec.Cmd
	url         string
	output, log testaid.Buffer
}

func startInstance(t *testing.T, args ...string) *instance {
	t.Helper()
	in := &instance{cmd: exec.CommandContext(t.Context(), ordersProgram, append(args, "-listen", "127.0.0.1:0")...)}
	in.cmd.Stdout, in.cmd.Stderr = &in.output, &in.log
	fixture.Must(t, in.cmd.Start())
	t.Cleanup(func() { _ = in.cmd.Wait() }) // the end of the test's context has killed it
	await.True(t, patience, "the service listens", func() bool { return strings.Contains(in.output.String(), "\n") })
	in.url = "http://" + strings.TrimSpace(strings.TrimPrefix(in.output.String(), "listening on"))
	return in
}

// stop sends SIGTERM, and demands a clean exit.
func (in *instance) stop(t *testing.T) {
	t.Helper()
	fixture.Must(t, in.cmd.Process.Signal(syscall.SIGTERM))
	if err := in.cmd.Wait(); err != nil {
		t.Errorf("the service has ended with %v:\n%s", err, in.log.String())
	}
}

// client opens a connection for each request, so that it never repeats one by itself.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// charge returns the status and the text of the answer.
func (in *instance) charge(ctx context.Context, order string) (int, string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, in.url+"/orders/"+order+"/charge", nil)
	if err != nil {
		return 0, "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// shop is three instances behind a load balancer, and their customers.
type shop struct {
	t *testing.T

	mu sync.Mutex // guards what follows
	// serving get the requests, in turn. all also has the instances that have stopped.
	serving, all []*instance
	turn         int
	// answers counts the answers by their status.
	answers map[int]int
	// confirmed has the orders that were answered with 200.
	confirmed []string
}

func (s *shop) add(in *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serving = append(s.serving, in)
	s.all = append(s.all, in)
}

// retireOldest takes an instance out of the rotation, and stops it while it still has requests.
func (s *shop) retireOldest() {
	s.mu.Lock()
	old := s.serving[0]
	s.serving = s.serving[1:]
	s.mu.Unlock()
	old.stop(s.t)
}

func (s *shop) route() *instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turn++
	return s.serving[s.turn%len(s.serving)]
}

func (s *shop) count(status int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answers[status]
}

// submit charges an order. It retries after 409 and 503, as docs/recipes.md says, and after a refused
// connection, because that request has reached no instance.
func (s *shop) submit(order string) {
	for s.t.Context().Err() == nil {
		status, _, err := s.route().charge(s.t.Context(), order)
		s.mu.Lock()
		s.answers[status]++
		if status == http.StatusOK {
			s.confirmed = append(s.confirmed, order)
		}
		s.mu.Unlock()
		if status != http.StatusConflict && status != http.StatusServiceUnavailable && !errors.Is(err, syscall.ECONNREFUSED) {
			return
		}
		stage.Sleep(s.t.Context(), 50*time.Millisecond)
	}
}

// open has customers submit new orders until the returned function is called.
func (s *shop) open() (closeShop func()) {
	const customers = 12
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	for c := range customers {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				s.submit(fmt.Sprint(100 + i*customers + c))
				stage.Sleep(ctx, 20*time.Millisecond)
			}
		})
	}
	s.t.Cleanup(wg.Wait)
	return func() {
		cancel()
		wg.Wait()
	}
}

// disturb demands that orders are charged again after disturbance, and that no instance has much to say about it.
func (s *shop) disturb(what string, disturbance func()) {
	s.t.Helper()
	const mostLines, orders = 19, 50
	before := make(map[*instance]int)
	for _, in := range s.all {
		before[in] = countLines(&in.log)
	}
	disturbance()
	if len(s.serving) > 0 {
		charged := s.count(http.StatusOK)
		await.True(s.t, 2*time.Minute, "orders are charged after "+what, func() bool { return s.count(http.StatusOK) >= charged+orders })
	}
	for _, in := range s.all {
		if lines := countLines(&in.log) - before[in]; lines > mostLines {
			s.t.Errorf("%s: an instance has logged %d lines:\n%s", what, lines, in.log.String())
		}
	}
}

// wantEachChargedOnce compares what the instances have done with what the customers were told.
func (s *shop) wantEachChargedOnce() {
	s.t.Helper()
	charges := make(map[string]int)
	for _, in := range s.all {
		for line := range strings.Lines(in.output.String()) {
			if order, ok := strings.CutPrefix(line, "charged order "); ok {
				charges[strings.TrimSpace(order)]++
			}
		}
	}
	for order, n := range charges {
		if n > 1 {
			s.t.Errorf("order %s was charged %d times", order, n)
		}
	}
	if i := slices.IndexFunc(s.confirmed, func(order string) bool { return charges[order] == 0 }); i >= 0 {
		s.t.Errorf("order %s was confirmed, but not charged", s.confirmed[i])
	}
}

// Faults: F01.
func TestOrdersAreChargedOnceThroughADeployAStallAndARestart(t *testing.T) {
	testaid.Nightly(t, "it waits for a quarantine, and counts the lines that each disturbance adds to a log")
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		redis.AddProxies()
		operator := open(t, redis.URLs(), redlock.Options{BestEffort: bestEffort})
		wantNoLocks := func(when string) {
			t.Helper()
			if left, err := operator.List(t.Context(), "order/*"); err != nil || len(left) > 0 {
				t.Errorf("%s: the locks %+v remain (%v)", when, left, err)
			}
		}
		s := &shop{t: t, answers: make(map[int]int)}
		start := func() { s.add(startInstance(t, "-redis", redis.URLs()[0], fmt.Sprint("-best-effort=", bestEffort))) }
		for range 3 {
			start()
		}
		closeShop := s.open()
		s.disturb("the start", func() {})

		for range 3 {
			s.disturb("a deploy", func() {
				start()
				old := s.serving[0]
				s.retireOldest()
				held, err := operator.List(t.Context(), "order/*")
				fixture.Must(t, err)
				if slices.ContainsFunc(held, func(st redlock.Status) bool { return strings.HasSuffix(st.Owner, fmt.Sprint(":", old.cmd.Process.Pid)) }) {
					t.Errorf("an instance that has stopped still holds one of %+v", held)
				}
			})
		}
		s.disturb("a busy order", func() {
			lease, err := operator.Acquire(t.Context(), "order/1", nil)
			fixture.Must(t, err)
			var customer sync.WaitGroup
			customer.Go(func() { s.submit("1") })
			await.True(t, patience, "the order is reported as busy", func() bool { return s.count(http.StatusConflict) > 0 })
			fixture.Must(t, lease.Release(t.Context()))
			customer.Wait()
		})
		for range 3 { // each catches other requests between their work and their release
			s.disturb("a stall", func() {
				refused := s.count(http.StatusServiceUnavailable)
				redis.SetMode(faultproxy.ToServer, faultproxy.Hold, 0)
				await.True(t, patience, "the stall is reported", func() bool { return s.count(http.StatusServiceUnavailable) >= refused+12 })
				redis.SetMode(faultproxy.ToServer, faultproxy.Pass, 0)
			})
		}
		s.disturb("a restart", func() {
			refused := s.count(http.StatusServiceUnavailable)
			redis.Kill(0)
			await.True(t, patience, "the outage is reported", func() bool { return s.count(http.StatusServiceUnavailable) > refused })
			redis.Restart(0)
		})
		s.disturb("the stop", func() {
			closeShop()
			for range 3 {
				s.retireOldest()
			}
		})
		wantNoLocks("after the stop")
		s.wantEachChargedOnce()
		for _, in := range s.all {
			t.Logf("an instance has logged %d lines in all", countLines(&in.log))
		}
		t.Logf("answers by status: %v", s.answers)
	})
}

func TestOrdersRunsWithoutAServer(t *testing.T) {
	t.Parallel()
	in := startInstance(t)
	if status, text, err := in.charge(t.Context(), "7"); status != http.StatusOK {
		t.Errorf("got %d %q, %v", status, text, err)
	}
	in.stop(t)
}

func TestABusyOrderIsRefusedAndThenChargedOnce(t *testing.T) {
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		operator := open(t, redis.URLs(), redlock.Options{BestEffort: bestEffort, TTL: 30 * time.Second, NodeTimeout: patientTimeout})
		s := &shop{t: t, answers: make(map[int]int)}
		s.add(startInstance(t, "-redis", redis.URLs()[0], fmt.Sprint("-best-effort=", bestEffort)))
		lease, err := operator.Acquire(t.Context(), "order/7", nil)
		fixture.Must(t, err)

		var customer sync.WaitGroup
		t.Cleanup(customer.Wait)
		customer.Go(func() { s.submit("7") })
		await.True(t, patience, "the order is reported as busy", func() bool { return s.count(http.StatusConflict) > 0 })
		if output := s.all[0].output.String(); strings.Contains(output, "charged") {
			t.Errorf("the order was charged while its lock was held: %s", output)
		}
		fixture.Must(t, lease.Release(t.Context()))
		await.True(t, patience, "the order is charged", func() bool { return s.count(http.StatusOK) > 0 })
		s.retireOldest()
		s.wantEachChargedOnce()
		if left, err := operator.List(t.Context(), "order/*"); err != nil || len(left) > 0 {
			t.Errorf("the locks %+v remain (%v)", left, err)
		}
	})
}

func TestOrdersLogsWhyLocksAreUnavailable(t *testing.T) {
	t.Parallel()
	redis := fixture.StartRedis(t, 1)
	in := startInstance(t, "-redis", redis.URLs()[0], "-best-effort")
	redis.Do(0, "CONFIG", "SET", "maxmemory", "1")
	if status, text, err := in.charge(t.Context(), "7"); status != http.StatusServiceUnavailable {
		t.Errorf("got %d %q, %v, want 503", status, text, err)
	}
	await.True(t, patience, "the error is logged", func() bool { return strings.Contains(in.log.String(), `acquire "order/7"`) })
}

// Only the release finds the loss, so the order was charged. This test does not run in parallel, because its break has little time.
func TestOrdersLogsALossButConfirmsTheCharge(t *testing.T) {
	testaid.Nightly(t, "the break must come within a round trip")
	// The work is brief, but the lock is held for at least a round trip. After 150 ms the service would give up its
	// request and send another, which the break would not reach.
	const roundTrip, slack = 100 * time.Millisecond, 20 * time.Millisecond
	redis := fixture.StartRedis(t, 1)
	operator := open(t, redis.URLs(), redlock.Options{})
	proxy := fixture.Proxy(t, redis.Servers[0].Addr())
	faultproxy.Network{proxy}.SetRoundTrip(roundTrip)
	in := startInstance(t, "-redis", proxy.URL())
	tries := 0
	trial.Run(t, func() error {
		tries++
		order, logged := fmt.Sprint(tries), len(in.log.String())
		return trial.Timed(slack, func() error {
			answer := make(chan int, 1)
			free := time.Now()
			go func() {
				status, _, _ := in.charge(t.Context(), order)
				answer <- status
			}()
			for asked := free; len(answer) == 0 && redis.Text(0, "TYPE", "redlock:{order/"+order+"}") == "none"; asked = time.Now() {
				free = asked
				stage.Sleep(t.Context(), 5*time.Millisecond)
			}
			fixture.Must(t, operator.Break(t.Context(), "order/"+order, &redlock.BreakOptions{Now: true}))
			held, status := time.Since(free), <-answer
			if held >= roundTrip {
				return trial.Missed("the break came up to %v after the grant", held)
			}
			if status != http.StatusOK {
				return fmt.Errorf("the status is %d, want 200:\n%s", status, in.log.String())
			}
			await.True(t, patience, "the loss is logged", func() bool { return strings.Contains(in.log.String()[logged:], "lost") })
			return nil
		})
	})
}
