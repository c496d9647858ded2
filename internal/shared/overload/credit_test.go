package overload_test

import (
	"context"
	"testing"
	"time"
)

// earnCredit lets one caller miss, so that the Locker keeps a record of the lock, and then lets n callers finish.
func (f *fixture) earnCredit(n int) {
	unblock := f.block()
	f.miss(1, timeout)
	unblock()
	f.finish(n)
}

// finish lets n callers finish, one after the other.
func (f *fixture) finish(n int) {
	for range n {
		must(f.T, withDo(f.within(timeout), f.lk))
	}
}

func TestEachSuccessExcusesOneWaiter(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.earnCredit(10)
		defer f.block()()
		f.miss(10, timeout)
		f.wantOverloads(0, 0)
		f.miss(1, timeout)
		f.wantOverloads(1, 0)
	})
}

func TestAHolderThatIsCutShortCostsMoreThanAWaiter(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		cutShort := func() {
			time.AfterFunc(timeout-work/2, f.block())
			f.wantErr(withDo(f.within(timeout), f.lk), context.DeadlineExceeded)
			pass(work) // for its release
		}
		f.earnCredit(9)
		for range 3 {
			cutShort()
		}
		f.wantOverloads(0, 0)
		cutShort()
		f.wantOverloads(1, 0)
	})
}

func TestALongGoodRecordDoesNotHideAnOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.earnCredit(200)
		defer f.block()()
		f.miss(101, timeout)
		f.wantOverloads(1, 0)
	})
}

func TestTheCreditOutlastsTheOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		f.finish(10)
		f.wantOverloads(1, 1)
		defer f.block()()
		f.miss(10, timeout)
		f.wantOverloads(1, 1)
	})
}

func TestTheCreditLastsWhileTheLockIsInUse(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.earnCredit(10)
		for range 10 {
			pass(2 * timeout)
			f.finish(1)
		}
		unblock := f.block()
		f.miss(10, timeout)
		unblock()
		f.wantOverloads(0, 0)

		pass(5 * timeout)
		f.overload(timeout)()
		f.wantOverloads(1, 0)
	})
}
