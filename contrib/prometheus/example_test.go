package redlockprom_test

import (
	"context"
	"log"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"example.com/redlock"
	redlockprom "example.com/redlock/contrib/prometheus"
)

func Example() {
	metrics := redlockprom.New()
	prometheus.MustRegister(metrics)
	http.Handle("/metrics", promhttp.Handler())

	ctx := context.Background()
	lk, err := redlock.Open(ctx, []string{"redis://host:6379"}, &redlock.Options{Observer: metrics.Observe})
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(ctx)
}

// The locks "invoice/41" and "invoice/42" are counted under group="invoice".
func ExampleNewGrouped() {
	prefix := func(name string) string {
		before, _, _ := strings.Cut(name, "/")
		return before
	}
	prometheus.MustRegister(redlockprom.NewGrouped(prefix, "invoice", "nightly"))
}

// Two Lockers in one process are told apart by a label.
func ExampleCollector() {
	jobs, orders := redlockprom.New(), redlockprom.New()
	prometheus.WrapRegistererWith(prometheus.Labels{"locker": "jobs"}, prometheus.DefaultRegisterer).MustRegister(jobs)
	prometheus.WrapRegistererWith(prometheus.Labels{"locker": "orders"}, prometheus.DefaultRegisterer).MustRegister(orders)
}
