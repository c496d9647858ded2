//go:build linux

package metrics

import (
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
	redlockprom "example.com/redlock/contrib/prometheus"
	"example.com/redlock/fence"
	"example.com/redlock/test/internal/fixture"
)

// meter passes events on to a Collector, and checks each against those before it.
type meter struct {
	t         *testing.T
	collector *redlockprom.Collector
	registry  *prometheus.Registry

	mu sync.Mutex // guards what follows
	// waits counts, by name, the waits that have not ended.
	waits map[string]int
	// leases are those that have not ended.
	leases map[leaseID]bool
}

type leaseID struct {
	name  string
	token fence.Token
}

func newMeter(t *testing.T) *meter {
	m := &meter{t: t, registry: prometheus.NewRegistry(), waits: map[string]int{}, leases: map[leaseID]bool{}}
	m.collector = redlockprom.NewGrouped(func(name string) string {
		group, _, _ := strings.Cut(name, "/")
		return group
	})
	m.registry.MustRegister(m.collector)
	return m
}

func (m *meter) observe(e redlock.Event) {
	m.checkOrder(e)
	m.collector.Observe(e)
}

// checkOrder fails the test if e ends something that has not begun, or has ended already.
func (m *meter) checkOrder(e redlock.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := leaseID{e.Name, e.Token}
	switch e.Kind {
	case redlock.EventAcquiring:
		m.waits[e.Name]++
	case redlock.EventAcquired:
		m.waits[e.Name]--
		m.leases[id] = true
	case redlock.EventAcquireFailed:
		m.waits[e.Name]--
	case redlock.EventReleased, redlock.EventMoved, redlock.EventLost:
		if !m.leases[id] {
			m.t.Errorf("%+v ends no lease", e)
		}
		delete(m.leases, id)
	}
	if m.waits[e.Name] < 0 {
		m.t.Errorf("%+v ends no wait", e)
	}
}

// sample has the value of each series, and for a histogram its count.
type sample map[series]float64

// series is a metric, and the values of its labels between spaces.
type series struct {
	metric string
	labels string
}

// sum adds up the series of a metric. Unless value is empty, only those count that have it in a label.
func (s sample) sum(metric, value string) (total float64) {
	for series, n := range s {
		selected := value == "" || strings.Contains(series.labels, " "+value+" ")
		if series.metric == metric && selected {
			total += n
		}
	}
	return total
}

// scrape returns the present values. None may be negative, and no label may have the password.
func (m *meter) scrape() sample {
	families, err := m.registry.Gather()
	fixture.Must(m.t, err)
	values := sample{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			s := series{metric: family.GetName(), labels: " "}
			for _, label := range metric.GetLabel() {
				s.labels += label.GetValue() + " "
			}
			values[s] = metric.GetGauge().GetValue() + metric.GetCounter().GetValue() + float64(metric.GetHistogram().GetSampleCount())
			if values[s] < 0 || strings.Contains(s.labels, password) {
				m.t.Errorf("%v is %v", s, values[s])
			}
		}
	}
	return values
}

// checkTotals demands an end for each of the calls for single names, and for each lease. It returns the last values.
func (m *meter) checkTotals(singleCalls int64) sample {
	last := m.scrape()
	for _, metric := range []string{"redlock_acquires_total", "redlock_wait_duration_seconds"} {
		if got := last.sum(metric, "single"); got != float64(singleCalls) {
			m.t.Errorf("%s counts %v of %d calls", metric, got, singleCalls)
		}
	}
	begun, ended := last.sum("redlock_acquires_total", "acquired"), last.sum("redlock_hold_duration_seconds", "")
	if begun != ended {
		m.t.Errorf("%v leases have begun, and %v have ended", begun, ended)
	}
	m.t.Logf("%v calls, %v leases, %v lost", last.sum("redlock_acquires_total", ""), begun, last.sum("redlock_leases_lost_total", ""))
	return last
}
