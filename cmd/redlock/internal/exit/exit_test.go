package exit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/relogin"
)

func TestExitCodeOfEveryReason(t *testing.T) {
	t.Parallel()
	quorum := func(reasons ...error) error { return &redlock.QuorumError{Reasons: reasons} }
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{errors.New("anything else"), 125},
		{Usagef("x"), 64},
		{Configf("x"), 78},
		{fmt.Errorf("x: %w", redlock.ErrUnsupported), 64},
		{redlock.ErrBadOption, 64},
		{redlock.ErrHeld, 75},
		{redlock.ErrNoQuorum, 69},
		{redlock.ErrQuarantined, 69},
		{redlock.ErrOverloaded, 69},
		{redlock.ErrLost, 79},
		{redlock.ErrMaxHold, 124},
		{redlock.ErrMismatch, 78},
		{redlock.ErrUnfit, 78},
		{redlock.ErrForeignKey, 78},
		{redlock.ErrNotPermitted, 77},
		{redlock.ErrClosed, 125},
		{ErrNotFound, 127},
		{ErrCannotRun, 126},
		{Signaled(syscall.SIGTERM), 143},
		{Error{Code: 3}, 3},
		{Error{Code: 4, Err: redlock.ErrHeld}, 4},
		{context.DeadlineExceeded, 69},
		{fmt.Errorf("%w: %v", redlock.ErrNoQuorum, relogin.ErrPending), 77},
		{fmt.Errorf("%w: %v", redlock.ErrLost, relogin.ErrPending), 79},
		// Several reasons at once: what a person must put right comes first.
		{quorum(redlock.ErrUnfit, redlock.ErrNotPermitted), 77},
		{quorum(redlock.ErrNoQuorum, redlock.ErrUnfit), 78},
		{quorum(redlock.ErrNoQuorum, redlock.ErrMismatch), 78},
		{quorum(redlock.ErrNoQuorum, redlock.ErrHeld), 75},
		{quorum(redlock.ErrNoQuorum, context.DeadlineExceeded), 69},
		{quorum(redlock.ErrLost, redlock.ErrNoQuorum), 79},
	} {
		if got := Code(c.err); got != c.want {
			t.Errorf("%v: %d, want %d", c.err, got, c.want)
		}
	}
}

func TestHelpHasEveryCode(t *testing.T) {
	t.Parallel()
	for _, row := range table {
		if !strings.Contains(Help(), fmt.Sprintf("  %-5d %s\n", row.code, row.means)) {
			t.Errorf("%d is not in the help", row.code)
		}
	}
}
