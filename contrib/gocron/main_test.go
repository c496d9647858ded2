package gocronlock

import (
	"context"
	"log"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

// must is for the steps that set a test up.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newScheduler returns a scheduler in UTC, which is shut down with the test.
func newScheduler(t *testing.T, o ...gocron.SchedulerOption) gocron.Scheduler {
	s := must(gocron.NewScheduler(append([]gocron.SchedulerOption{gocron.WithLocation(time.UTC)}, o...)...))
	t.Cleanup(func() { _ = s.Shutdown() })
	return s
}

// start runs one job in a scheduler of its own.
func start(t *testing.T, sharing gocron.SchedulerOption, when gocron.JobDefinition, task func(context.Context), o ...gocron.JobOption) {
	s := newScheduler(t, sharing)
	must(s.NewJob(when, gocron.NewTask(task), o...))
	s.Start()
}

// aligned makes the ticks of a DurationJob fall lag after the multiples of period.
func aligned(period, lag time.Duration) gocron.JobOption {
	const margin = time.Second // gocron refuses a start that has passed by the time the job is added
	next := time.Now().Add(margin - lag).Truncate(period).Add(period + lag)
	return gocron.WithStartAt(gocron.WithStartDateTime(next))
}

// captureLog redirects slog.Default(), which writes through package log, for the time of the test.
func captureLog(t *testing.T) *testaid.Buffer {
	out, original := &testaid.Buffer{}, log.Writer()
	log.SetOutput(out)
	t.Cleanup(func() { log.SetOutput(original) })
	return out
}
