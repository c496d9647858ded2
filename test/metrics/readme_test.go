package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
	redlockotel "example.com/redlock/contrib/otel"
	redlockprom "example.com/redlock/contrib/prometheus"
)

// The examples of contrib/otel/README.md and contrib/prometheus/README.md are here so that they are compiled.

func _(ctx context.Context, urls []string) (*redlock.Locker, error) {
	lk, err := redlock.Open(ctx, urls, &redlock.Options{Observer: redlockotel.Observer(nil)})
	return lk, err
}

func _(metrics *redlockprom.Collector) *redlock.Options {
	traces := redlockotel.Observer(nil)
	options := &redlock.Options{Observer: func(e redlock.Event) {
		metrics.Observe(e)
		traces(e)
	}}
	return options
}

func _(ctx context.Context, urls []string) (*redlock.Locker, error) {
	metrics := redlockprom.New()
	prometheus.MustRegister(metrics)
	lk, err := redlock.Open(ctx, urls, &redlock.Options{Observer: metrics.Observe})
	return lk, err
}
