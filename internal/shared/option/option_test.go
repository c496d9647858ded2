package option

import (
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

func TestMinValidityIsBlamedOnlyIfItWasSet(t *testing.T) {
	limits := backend.Limits{MaxTTL: time.Minute}
	for least, blamed := range map[time.Duration]bool{0: false, 500 * time.Millisecond: true} {
		err := CheckTimes(contract.Request{TTL: time.Second, MinValidity: least}, limits, monotime.Drift{Floor: 600 * time.Millisecond})
		if !errors.Is(err, lockerr.ErrBadOption) || strings.Contains(err.Error(), "min validity") != blamed {
			t.Errorf("MinValidity %v: got %v, want an ErrBadOption that names it only if it was set", least, err)
		}
	}
}
