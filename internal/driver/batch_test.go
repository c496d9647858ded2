package driver_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/driver"
)

// doubler answers each number with its double after a second, and notes its batches.
type doubler struct {
	mu      sync.Mutex // guards batches
	batches [][]int
}

func (d *doubler) send(ctx context.Context, requests []int) ([]int, error) {
	d.mu.Lock()
	d.batches = append(d.batches, requests)
	d.mu.Unlock()
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var answers []int
	for _, n := range requests {
		answers = append(answers, 2*n)
	}
	return answers, nil
}

func (d *doubler) expect(t *testing.T, want string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if got := fmt.Sprint(d.batches); got != want {
		t.Errorf("batches %s, want %s", got, want)
	}
}

// ask makes a request in the background, which gives up after limit.
func ask(t *testing.T, b *driver.Batcher[int, int], n int, limit time.Duration) <-chan error {
	result := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		answer, err := b.Do(ctx, n)
		if err == nil && answer != 2*n {
			err = fmt.Errorf("answer %d to %d", answer, n)
		}
		result <- err
	}()
	synctest.Wait()
	return result
}

func TestRequestsThatHaveToWaitShareABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d doubler
		b := driver.NewBatcher(3, 2, d.send)
		var results []<-chan error
		for n := range 7 {
			results = append(results, ask(t, b, n, time.Minute))
			time.Sleep(time.Millisecond)
		}
		for _, result := range results {
			if err := <-result; err != nil {
				t.Error(err)
			}
		}
		d.expect(t, "[[0] [1] [2 3 4] [5 6]]")
	})
}

func TestABatchEndsWithItsLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d doubler
		b, begun := driver.NewBatcher(8, 1, d.send), time.Now()
		alone := ask(t, b, 1, 100*time.Millisecond)
		queued := ask(t, b, 2, 50*time.Millisecond)
		hasty := ask(t, b, 3, 200*time.Millisecond)
		patient := ask(t, b, 4, time.Minute)
		for _, sent := range []error{<-alone, <-hasty} {
			if !errors.Is(sent, context.DeadlineExceeded) || errors.Is(sent, driver.ErrUnsent) {
				t.Errorf("a request that was sent: %v", sent)
			}
		}
		if err := <-queued; !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, driver.ErrUnsent) {
			t.Errorf("a request that was not sent: %v", err)
		}
		if err := <-patient; err != nil || time.Since(begun) != 1100*time.Millisecond {
			t.Errorf("the patient caller: %v after %v", err, time.Since(begun))
		}
		d.expect(t, "[[1] [3 4]]")
	})
}

func TestABatchWithoutAllAnswersFails(t *testing.T) {
	b := driver.NewBatcher(1, 1, func(context.Context, []int) ([]int, error) { return nil, nil })
	if _, err := b.Do(t.Context(), 1); err == nil {
		t.Error("no error")
	}
}
