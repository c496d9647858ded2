package redlockprom

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
)

// failures are the outcomes of a call that fails. The first whose error it has counts. The store's
// faults come before the context's errors, because callers that give up are the usual symptom of an
// outage or a pause, and docs/alerts.yml must tell them from callers that give up on a busy lock.
var failures = [...]struct {
	outcome string
	err     error
}{
	{"closed", redlock.ErrClosed},
	{"quarantined", redlock.ErrQuarantined},
	{"no_quorum", redlock.ErrNoQuorum},
	{"canceled", context.Canceled},
	{"timeout", context.DeadlineExceeded},
	{"held", redlock.ErrHeld},
}

// lossLabels has the value of the label "reason" for each reason.
var lossLabels = map[redlock.LossReason]string{
	redlock.LossExpired:    "expired",
	redlock.LossRemoved:    "removed",
	redlock.LossNotRenewed: "not_renewed",
	redlock.LossClosed:     "closed",
}

// series are the time series of one group of lock names. They are looked up once, so that an event
// hashes no labels. The fields do not change.
type series struct {
	waiters prometheus.Gauge
	// acquired, failed and failedOtherwise count the outcomes. failed has the order of failures.
	acquired        prometheus.Counter
	failed          [len(failures)]prometheus.Counter
	failedOtherwise prometheus.Counter
	acquiredAfter   prometheus.Observer
	failedAfter     prometheus.Observer

	held    prometheus.Gauge
	heldFor prometheus.Observer
	lost    map[redlock.LossReason]prometheus.Counter

	overloaded prometheus.Gauge
	overloads  prometheus.Counter
}

// newSeries adds all series of one group, with the value zero. It takes a value for each label
// that newFamilies was given.
func (f *families) newSeries(lockValues ...string) *series {
	with := func(value string) []string { return slices.Concat(lockValues, []string{value}) }
	s := &series{
		waiters:         f.waiters.WithLabelValues(lockValues...),
		acquired:        f.acquires.WithLabelValues(with("acquired")...),
		failedOtherwise: f.acquires.WithLabelValues(with("error")...),
		acquiredAfter:   f.waitTime.WithLabelValues(with("acquired")...),
		failedAfter:     f.waitTime.WithLabelValues(with("failed")...),
		held:            f.held.WithLabelValues(lockValues...),
		heldFor:         f.holdTime.WithLabelValues(lockValues...),
		lost:            make(map[redlock.LossReason]prometheus.Counter),
		overloaded:      f.overloaded.WithLabelValues(lockValues...),
		overloads:       f.overloads.WithLabelValues(lockValues...),
	}
	for i, failure := range failures {
		s.failed[i] = f.acquires.WithLabelValues(with(failure.outcome)...)
	}
	for reason, label := range lossLabels {
		s.lost[reason] = f.lost.WithLabelValues(with(label)...)
	}
	return s
}

func (s *series) beginWait() { s.waiters.Inc() }

func (s *series) winWait(took time.Duration) {
	s.acquired.Inc()
	s.acquiredAfter.Observe(took.Seconds())
	s.held.Inc()
	s.waiters.Dec()
}

func (s *series) failWait(took time.Duration, err error) {
	s.outcomeOf(err).Inc()
	s.failedAfter.Observe(took.Seconds())
	s.waiters.Dec()
}

// outcomeOf returns the counter of the calls that fail with err.
func (s *series) outcomeOf(err error) prometheus.Counter {
	for i, failure := range failures {
		if errors.Is(err, failure.err) {
			return s.failed[i]
		}
	}
	return s.failedOtherwise
}

// endLease counts the end of a lease. loss is empty unless the lease was lost.
func (s *series) endLease(held time.Duration, loss redlock.LossReason) {
	s.heldFor.Observe(held.Seconds())
	if lost, ok := s.lost[loss]; ok {
		lost.Inc()
	}
	s.held.Dec()
}

func (s *series) beginOverload() {
	s.overloads.Inc()
	s.overloaded.Inc()
}

func (s *series) endOverload() { s.overloaded.Dec() }
