package redlock_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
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
		_, err := lk.Compose("whole", nil, func(acquire redlock.AcquireFunc) (*redlock.Lease, error) {
			defer time.Sleep(time.Minute)
			return acquire(t.Context(), "part", &redlock.AcquireOptions{NoRenew: true})
		})
		synctest.Wait()
		if err != nil || !slices.Equal(events, []string{"whole acquiring", "whole acquired", "whole lost"}) {
			t.Errorf("Compose returned %v with the events %q, want nil with acquiring, acquired and lost for whole", err, events)
		}
	})
}

func TestComposeRefusesAChoiceThatIsNoPart(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	for i, choose := range []func(redlock.AcquireFunc) (*redlock.Lease, error){
		nil,
		func(redlock.AcquireFunc) (*redlock.Lease, error) { return nil, nil },
		func(redlock.AcquireFunc) (*redlock.Lease, error) { return lk.Acquire(t.Context(), "other", nil) },
	} {
		if _, err := lk.Compose("whole", nil, choose); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("choice %d: got %v, want ErrBadOption", i, err)
		}
	}
}
