package redlockotel

import (
	"context"
	"errors"

	"example.com/redlock"
)

// failure is a way in which a call ends with an error.
type failure struct {
	outcome string
	err     error
	// ordinary is set if nothing needs to have gone wrong for a wait to end like this.
	ordinary bool
}

// failures has the words and the order of contrib/prometheus, so that traces and metrics agree.
var failures = [...]failure{
	{"closed", redlock.ErrClosed, true},
	{"quarantined", redlock.ErrQuarantined, false},
	{"no_quorum", redlock.ErrNoQuorum, false},
	{"canceled", context.Canceled, true},
	{"timeout", context.DeadlineExceeded, false},
	{"held", redlock.ErrHeld, true},
}

// failureOf returns the first of the failures that err matches.
func failureOf(err error) failure {
	for _, f := range failures {
		if errors.Is(err, f.err) {
			return f
		}
	}
	return failure{outcome: "error"}
}

func waitOutcome(e redlock.Event) (outcome string, failed bool) {
	switch {
	case e.Kind == redlock.EventAcquired:
		return "acquired", false
	case e.Kind == redlock.EventFollowed && e.Err == nil:
		return "followed", false
	}
	// An ordinary end must not hide an outage, because clients that hang up are its usual symptom.
	f := failureOf(e.Err)
	return f.outcome, !f.ordinary || isOutage(e.Err)
}

// isOutage includes ErrUnfit, because a call waits for a replica as it does for a server that is down.
func isOutage(err error) bool {
	return errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrQuarantined) || errors.Is(err, redlock.ErrUnfit)
}

func holdOutcome(e redlock.Event) (outcome string, failed bool) {
	switch {
	case e.Kind == redlock.EventLost || e.Loss != "":
		return "lost", true
	case e.Err != nil:
		return failureOf(e.Err).outcome, true
	case e.Kind == redlock.EventMoved:
		return "moved", false
	}
	return "released", false
}

// errorType returns the error.type of a failed span. It skips an ordinary outcome, because that is not why the
// span has failed.
func errorType(outcome string, err error) string {
	if outcome == "lost" {
		return outcome
	}
	for _, f := range failures {
		if !f.ordinary && errors.Is(err, f.err) {
			return f.outcome
		}
	}
	return "_OTHER" // OpenTelemetry's name for an error without a class
}
