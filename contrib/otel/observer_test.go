package redlockotel_test

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"example.com/redlock"
	redlockotel "example.com/redlock/contrib/otel"
)

// recorder is a provider, its tracer and the only span of that. It stands in for the SDK, which this
// module must not require. test/metrics has the tests with the SDK.
type recorder struct {
	// These are nil. Later versions of the API seal their interfaces, and add methods.
	trace.TracerProvider
	tracer tracer
}

type tracer struct {
	trace.Tracer
	span span
}

type span struct {
	trace.Span
	dropped bool

	ctx         context.Context
	name        string
	start, end  time.Time
	attributes  map[string]string
	code        codes.Code
	description string
}

func (r *recorder) Tracer(string, ...trace.TracerOption) trace.Tracer { return &r.tracer }

func (t *tracer) Start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	config := trace.NewSpanStartConfig(options...)
	t.span.ctx, t.span.name, t.span.start = ctx, name, config.Timestamp()
	return trace.ContextWithSpan(ctx, &t.span), &t.span
}

func (s *span) IsRecording() bool { return !s.dropped }

func (s *span) SetAttributes(list ...attribute.KeyValue) {
	if s.attributes == nil {
		s.attributes = map[string]string{}
	}
	for _, a := range list {
		s.attributes[string(a.Key)] = a.Value.AsString()
	}
}

func (s *span) SetStatus(code codes.Code, description string) {
	s.code, s.description = code, description
}

func (s *span) End(options ...trace.SpanEndOption) {
	config := trace.NewSpanEndConfig(options...)
	s.end = config.Timestamp()
}

func spanOf(e redlock.Event) span {
	e.Context = cmp.Or(e.Context, context.Background())
	r := &recorder{}
	redlockotel.Observer(r)(e)
	return r.tracer.span
}

func TestASpanHasTheContextAndTheTimesOfItsEvent(t *testing.T) {
	ctx, now := t.Context(), time.Unix(1000, 0)
	for name, c := range map[string]struct {
		event redlock.Event
		start int64
	}{
		"redlock.wait": {redlock.Event{Kind: redlock.EventAcquired, Took: 3 * time.Second}, 997},
		"redlock.hold": {redlock.Event{Kind: redlock.EventReleased, Took: time.Second, Held: 7 * time.Second}, 992},
	} {
		c.event.Context, c.event.Time = ctx, now
		if s := spanOf(c.event); s.name != name || s.ctx != ctx || !s.start.Equal(time.Unix(c.start, 0)) || !s.end.Equal(now) {
			t.Errorf("%s: got %+v", name, s)
		}
	}
}

func TestOtherEventsMakeNoSpan(t *testing.T) {
	for _, kind := range []redlock.EventKind{redlock.EventAcquiring, redlock.EventAttemptLost, redlock.EventExtendFailed, "new"} {
		if s := spanOf(redlock.Event{Kind: kind}); s.name != "" {
			t.Errorf("%s: got %+v", kind, s)
		}
	}
}

func TestOutcomes(t *testing.T) {
	failedWait := func(reasons ...error) redlock.Event {
		return redlock.Event{Kind: redlock.EventAcquireFailed, Err: &redlock.QuorumError{Op: "acquire", Reasons: reasons}}
	}
	for _, c := range []struct {
		event   redlock.Event
		outcome string
		// errorType is empty unless the span has failed.
		errorType string
	}{
		{redlock.Event{Kind: redlock.EventAcquired}, "acquired", ""},
		{redlock.Event{Kind: redlock.EventFollowed}, "followed", ""},
		{redlock.Event{Kind: redlock.EventFollowed, Err: redlock.ErrNoQuorum}, "no_quorum", "no_quorum"},
		{failedWait(redlock.ErrHeld), "held", ""},
		{failedWait(&redlock.KeptError{}), "held", ""},
		{failedWait(redlock.ErrHeld, redlock.ErrNoQuorum), "no_quorum", "no_quorum"},
		{failedWait(context.Canceled, redlock.ErrHeld), "canceled", ""},
		{failedWait(context.Canceled, redlock.ErrNoQuorum), "no_quorum", "no_quorum"},
		{failedWait(context.Canceled, redlock.ErrQuarantined), "quarantined", "quarantined"},
		{failedWait(context.Canceled, redlock.ErrUnfit), "canceled", "_OTHER"},
		{failedWait(context.DeadlineExceeded, redlock.ErrHeld), "timeout", "timeout"},
		{failedWait(context.Canceled, redlock.ErrClosed), "closed", ""},
		{failedWait(redlock.ErrQuarantined, redlock.ErrNoQuorum), "quarantined", "quarantined"},
		{failedWait(redlock.ErrNoQuorum), "no_quorum", "no_quorum"},
		{failedWait(redlock.ErrNotPermitted), "error", "_OTHER"},
		{redlock.Event{Kind: redlock.EventReleased}, "released", ""},
		{redlock.Event{Kind: redlock.EventMoved}, "moved", ""},
		{redlock.Event{Kind: redlock.EventReleased, Err: redlock.ErrNoQuorum}, "no_quorum", "no_quorum"},
		{redlock.Event{Kind: redlock.EventReleased, Err: redlock.ErrClosed}, "closed", "_OTHER"},
		{redlock.Event{Kind: redlock.EventReleased, Err: redlock.ErrLost, Loss: redlock.LossRemoved}, "lost", "lost"},
		{redlock.Event{Kind: redlock.EventLost, Err: redlock.ErrLost, Loss: redlock.LossNotRenewed}, "lost", "lost"},
	} {
		code := codes.Error
		if c.errorType == "" {
			code = codes.Unset
		}
		if s := spanOf(c.event); s.attributes["redlock.outcome"] != c.outcome || s.attributes["error.type"] != c.errorType || s.code != code {
			t.Errorf("%s (%v): got %v with %v, want %s and %q with %v", c.event.Kind, c.event.Err, s.attributes, s.code, c.outcome, c.errorType, code)
		}
	}
}

func TestTextsAreValidAndTokensExact(t *testing.T) {
	s := spanOf(redlock.Event{
		Kind: redlock.EventLost, Name: "a\xffb", Token: math.MaxUint64, Loss: redlock.LossNotRenewed, Err: errors.New("c\xffd"),
	})
	want := map[string]string{
		"redlock.name": "a\uFFFDb", "redlock.outcome": "lost", "redlock.token": "18446744073709551615", "redlock.loss": "not_renewed",
		"error.type": "lost",
	}
	if !maps.Equal(s.attributes, want) || s.description != "c\uFFFDd" {
		t.Errorf("got %q and %q", s.attributes, s.description)
	}
}

func TestASpanThatIsNotRecordedIsOnlyEnded(t *testing.T) {
	r := &recorder{}
	r.tracer.span.dropped = true
	redlockotel.Observer(r)(redlock.Event{Kind: redlock.EventAcquireFailed, Err: redlock.ErrNoQuorum, Context: t.Context(), Time: time.Now()})
	if s := r.tracer.span; s.attributes != nil || s.code != codes.Unset || s.end.IsZero() {
		t.Errorf("got %+v", s)
	}
}

func TestNilMeansTheGlobalProvider(t *testing.T) {
	r := &recorder{}
	otel.SetTracerProvider(r)
	redlockotel.Observer(nil)(redlock.Event{Kind: redlock.EventAcquired, Context: t.Context()})
	if s := r.tracer.span; s.name != "redlock.wait" {
		t.Errorf("got %+v", s)
	}
}
