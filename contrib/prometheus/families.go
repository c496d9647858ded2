package redlockprom

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// buckets reach from a round trip on one machine to a day, in seconds.
var buckets = []float64{
	0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5,
	1, 2.5, 5, 10, 30, 60, 300, 900, 3600, 4 * 3600, 24 * 3600,
}

// families are the metrics of a Collector, each with all its series.
type families struct {
	waiters    *prometheus.GaugeVec
	acquires   *prometheus.CounterVec
	waitTime   *prometheus.HistogramVec
	held       *prometheus.GaugeVec
	holdTime   *prometheus.HistogramVec
	lost       *prometheus.CounterVec
	overloaded *prometheus.GaugeVec
	overloads  *prometheus.CounterVec
	nodeVoting *prometheus.GaugeVec
}

// newFamilies returns the metrics without any series. Those about locks begin with lockLabels.
func newFamilies(lockLabels ...string) *families {
	with := func(label string) []string { return slices.Concat(lockLabels, []string{label}) }
	return &families{
		waiters: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "redlock_waiters",
			Help: "Number of calls in this process that are trying to acquire a lock.",
		}, lockLabels),
		acquires: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "redlock_acquires_total",
			Help: "Number of completed calls to acquire a lock, by outcome.",
		}, with("outcome")),
		waitTime: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "redlock_wait_duration_seconds",
			Help:    "Time until a call acquired its lock or failed.",
			Buckets: buckets,
		}, with("result")),
		held: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "redlock_leases_held",
			Help: "Number of leases that this process holds.",
		}, lockLabels),
		holdTime: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "redlock_hold_duration_seconds",
			Help:    "Time until a lease was released, lost, or moved to another process.",
			Buckets: buckets,
		}, lockLabels),
		lost: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "redlock_leases_lost_total",
			Help: "Number of leases that ended before their holder released them, by reason.",
		}, with("reason")),
		overloaded: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "redlock_locks_overloaded",
			Help: "Number of locks on which callers in this process keep running out of time.",
		}, lockLabels),
		overloads: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "redlock_overloads_total",
			Help: "Number of times that a lock became overloaded.",
		}, lockLabels),
		nodeVoting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "redlock_node_voting",
			Help: "Whether a node could vote (1) or not (0) when this process last used it.",
		}, []string{"server"}),
	}
}

func (f *families) all() []prometheus.Collector {
	return []prometheus.Collector{f.waiters, f.acquires, f.waitTime, f.held, f.holdTime, f.lost, f.overloaded, f.overloads, f.nodeVoting}
}
