package redlock_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/locktest"
)

func TestAComposedLeaseThatEndedEarlyStillHasItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var events []string
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Name != "" {
				events = append(events, e.Name+" "+string(e.Kind))
			}
		}})
		_, err := hidden.ComposeAfter(lk, 0, "whole", nil, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) {
			defer time.Sleep(time.Minute)
			return acquire(t.Context(), "part", &redlock.AcquireOptions{NoRenew: true})
		})
		synctest.Wait()
		if err != nil || !slices.Equal(events, []string{"whole acquiring", "whole acquired", "whole lost"}) {
			t.Errorf("the call returned %v with the events %q, want nil with acquiring, acquired and lost for whole", err, events)
		}
	})
}
