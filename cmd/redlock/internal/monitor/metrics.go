package monitor

import (
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/prometheus/client_golang/prometheus"
)

// gauge describes a metric. It is made at each scrape, so that other subcommands pay nothing at their start.
type gauge struct {
	name string
	help string
	// label is empty if the metric has none.
	label string
}

// docs/monitor.md lists the metrics, and docs/alerts.yml uses them. Lock names are not used as labels, because their
// number is unbounded.
var (
	availableGauge    = gauge{"available", "1 if locks can be acquired, 0 if not. Absent while that is not known.", ""}
	spareGauge        = gauge{"spare_nodes", "Number of additional nodes that can fail while locks keep working. Absent if that is not known.", ""}
	nodeUpGauge       = gauge{"node_up", "1 if the node votes (Redis) or is working (other stores), 0 if not.", "server"}
	quarantineGauge   = gauge{"node_quarantine_seconds", "Time remaining until the node's quarantine ends.", "server"}
	findingsGauge     = gauge{"findings", "Number of findings from the checks of redlock doctor.", "severity"}
	locksGauge        = gauge{"locks", "Number of locks in the store. Absent while they cannot be listed.", "state"}
	oldestGauge       = gauge{"oldest_lock_age_seconds", "Approximate time for which the oldest exclusive lock has been held.", ""}
	waitersGauge      = gauge{"waiters", "Number of clients known to be waiting for a lock.", ""}
	uninspectedGauge  = gauge{"uninspected_locks", "Number of locks whose queues have not been read yet.", ""}
	pollAgeGauge      = gauge{"poll_age_seconds", "Time since the last poll finished.", "poll"}
	pollDurationGauge = gauge{"poll_duration_seconds", "Duration of the last poll.", "poll"}
)

// scrape takes the values of one request for the metrics.
type scrape chan<- prometheus.Metric

func (out scrape) set(g gauge, value float64, labelValue ...string) {
	var labels []string
	if g.label != "" {
		labels = []string{g.label}
	}
	desc := prometheus.NewDesc("redlock_store_"+g.name, g.help, labels, nil)
	out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labelValue...)
}

// Describe describes nothing in advance, because the metrics come and go. In the terms of client_golang, the
// Monitor is an unchecked collector.
func (*Monitor) Describe(chan<- *prometheus.Desc) {}

// Collect leaves out what is not known. A stale value would keep an alert quiet.
func (m *Monitor) Collect(metrics chan<- prometheus.Metric) {
	s := m.snapshot()
	out := scrape(metrics)
	for name, r := range map[string]run{"nodes": s.health.run, "doctor": s.doctor.run, "locks": s.listing.run, "waiters": s.queues.run} {
		if r.done() {
			out.set(pollAgeGauge, r.age().Seconds(), name)
			out.set(pollDurationGauge, r.took().Seconds(), name)
		}
	}
	v := m.judge(s)
	if v.Level == levelUnknown {
		return
	}
	if !s.readOnly() {
		out.set(availableGauge, oneIf(v.Level != levelBad))
	}
	if v.spare != spareUnknown {
		out.set(spareGauge, float64(v.spare))
	}
	out.nodes(s)
	if s.doctor.done() {
		out.findings(s)
	}
	if s.listing.done() && s.listing.err == nil && s.whyListIncomplete() == "" {
		out.locks(s)
	}
}

func (out scrape) nodes(s state) {
	for _, n := range s.health.nodes {
		if s.onlyReads(n) {
			continue
		}
		out.set(nodeUpGauge, oneIf(s.works(n)), ui.Escape(n.Node))
		out.set(quarantineGauge, n.Left.Seconds(), ui.Escape(n.Node))
	}
}

func (out scrape) findings(s state) {
	all := s.findings("")
	for _, n := range s.health.nodes {
		all = append(all, s.nodeFindings(n)...)
	}
	counts := make(map[redlock.Severity]float64)
	for _, f := range all {
		counts[f.Severity]++
	}
	for _, severity := range []redlock.Severity{redlock.SeverityHint, redlock.SeverityWarning, redlock.SeverityFailure} {
		out.set(findingsGauge, counts[severity], string(severity))
	}
}

func (out scrape) locks(s state) {
	counts := make(map[kind]float64)
	for _, l := range s.listing.locks {
		counts[l.kind]++
	}
	for _, k := range kinds {
		out.set(locksGauge, counts[k], string(k))
	}
	switch oldest := s.listing.oldest(); {
	case oldest == nil:
		out.set(oldestGauge, 0)
	case !oldest.since.IsZero():
		out.set(oldestGauge, max(time.Since(oldest.since), 0).Seconds())
	}
	waiting, unread := s.totals()
	out.set(waitersGauge, float64(waiting))
	out.set(uninspectedGauge, float64(unread))
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
