package locktest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/locktest"
)

// The only server is stopped, and started again with its data. It may have lost its latest writes, so
// it grants no lock during a quarantine of 45 s. After Down alone, it would grant one at once.
func Example_restart() {
	_ = testRestart // stands for one of your tests
}

func testRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		server := service.Nodes[0]
		server.Down(true)
		time.Sleep(time.Second)
		server.Restart(true)
		server.Down(false)

		began := time.Now()
		lease, err := lk.Acquire(t.Context(), "invoice/42", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer lease.Release(t.Context())
		if waited := time.Since(began); waited < 45*time.Second {
			t.Errorf("the lock was granted after %v, want a quarantine first", waited)
		}
	})
}
