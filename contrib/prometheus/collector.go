package redlockprom

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
)

// Collector collects the metrics of one Locker on any store. Register it with Prometheus, and set the
// Locker's Options.Observer to its Observe method. It is safe for concurrent use.
//
// To register several Lockers, give each its own Collector and add a distinguishing label with
// prometheus.WrapRegistererWith.
type Collector struct {
	families *families
	// seriesOf returns the series that count the events of a lock name.
	seriesOf func(name string) *series
}

var _ prometheus.Collector = (*Collector)(nil)

// New returns a Collector that counts all lock names together.
func New() *Collector {
	f := newFamilies()
	all := f.newSeries()
	return &Collector{families: f, seriesOf: func(string) *series { return all }}
}

// NewGrouped returns a Collector that adds a "group" label to the lock metrics. The group function maps
// a lock's name to the label value. Use few groups, because each adds 94 series. If group is nil,
// NewGrouped is equivalent to [New].
//
// The function is called concurrently and several times for each lock, so it must be fast and always
// return the same value for a name. Invalid UTF-8 in the value is replaced by U+FFFD.
//
// Series are created immediately for the known groups, and on first use for any others. Once there are
// 100 groups, further groups are counted together as "other".
func NewGrouped(group func(name string) string, known ...string) *Collector {
	if group == nil {
		return New()
	}
	f := newFamilies("group")
	g := newGroups(f, known)
	return &Collector{families: f, seriesOf: func(name string) *series { return g.lookUp(group(name)) }}
}

// Observe is a redlock.Observer that records an event. It must receive every event from its Locker,
// because otherwise the gauges drift.
func (c *Collector) Observe(e redlock.Event) {
	switch e.Kind {
	case redlock.EventAcquiring:
		c.seriesOf(e.Name).beginWait()
	case redlock.EventAcquired:
		c.seriesOf(e.Name).winWait(e.Took)
	case redlock.EventAcquireFailed:
		c.seriesOf(e.Name).failWait(e.Took, e.Err)
	case redlock.EventReleased, redlock.EventMoved, redlock.EventLost:
		c.seriesOf(e.Name).endLease(e.Held, e.Loss)
	case redlock.EventOverloadBegan:
		c.seriesOf(e.Name).beginOverload()
	case redlock.EventOverloadEnded:
		c.seriesOf(e.Name).endOverload()
	case redlock.EventNodeVoting:
		c.families.nodeVoting.WithLabelValues(labelValue(e.Node)).Set(1)
	case redlock.EventNodeNotVoting:
		c.families.nodeVoting.WithLabelValues(labelValue(e.Node)).Set(0)
	}
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(descs chan<- *prometheus.Desc) {
	for _, family := range c.families.all() {
		family.Describe(descs)
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(metrics chan<- prometheus.Metric) {
	for _, family := range c.families.all() {
		family.Collect(metrics)
	}
}

// labelValue returns s as valid UTF-8. Any other label value makes client_golang panic.
func labelValue(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
