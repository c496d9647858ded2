package driver_test

import (
	"testing"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

func TestAHangingStoreHoldsUpNeitherAShortWaitNorClose(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.next(always, "Drop", hangs)
		f.request.Wait = time.Millisecond
		f.refused(f.Context(), lockerr.ErrNoQuorum)
		f.is(f.b.Close(f.Context()), nil)
		f.took(0, 4*time.Second)
	})
}
