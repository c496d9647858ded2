package redlockotel

import (
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"example.com/redlock"
)

// scope is the name of the tracer, which by convention is the import path.
const scope = "example.com/redlock/contrib/otel"

// Observer returns a value for Options.Observer that records each wait and each hold as a span.
// If provider is nil, it uses the global provider. Several Lockers can share the result.
//
// An Observer must not block, so the provider should export its spans in batches.
func Observer(provider trace.TracerProvider) redlock.Observer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	tracer := provider.Tracer(scope)
	return func(e redlock.Event) {
		switch e.Kind {
		case redlock.EventAcquired, redlock.EventAcquireFailed, redlock.EventFollowed:
			record(tracer, "redlock.wait", e, waitOutcome)
		case redlock.EventReleased, redlock.EventMoved, redlock.EventLost:
			record(tracer, "redlock.hold", e, holdOutcome)
		}
	}
}

// record creates and ends the span of the wait or the hold that e ends.
func record(tracer trace.Tracer, name string, e redlock.Event, outcomeOf func(redlock.Event) (outcome string, failed bool)) {
	_, span := tracer.Start(e.Context, name, trace.WithTimestamp(e.Time.Add(-e.Took-e.Held)))
	if span.IsRecording() {
		outcome, failed := outcomeOf(e)
		span.SetAttributes(attributes(e, outcome)...)
		if failed {
			span.SetAttributes(attribute.String("error.type", errorType(outcome, e.Err)))
			span.SetStatus(codes.Error, description(e.Err))
		}
	}
	span.End(trace.WithTimestamp(e.Time))
}

func attributes(e redlock.Event, outcome string) []attribute.KeyValue {
	list := []attribute.KeyValue{attribute.String("redlock.name", validText(e.Name)), attribute.String("redlock.outcome", outcome)}
	if e.Token != 0 {
		list = append(list, attribute.String("redlock.token", e.Token.String()))
	}
	if e.Loss != "" {
		list = append(list, attribute.String("redlock.loss", strings.ReplaceAll(string(e.Loss), " ", "_")))
	}
	return list
}

func description(err error) string {
	if err == nil {
		return ""
	}
	return validText(err.Error())
}

// validText returns s as valid UTF-8, because one invalid string makes OTLP exporters drop a whole batch.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
