// Package redlockprom turns the events of a redlock.Locker into Prometheus metrics: waits, leases,
// losses and the votes of nodes. README.md lists them.
//
// A scrape reads only counters in memory, and sends nothing to the store.
package redlockprom

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
)

// Collector has the metrics of one Locker, on any store. Register it, and make its Observe the
// Locker's Options.Observer. It is safe for concurrent use.
//
// For several Lockers in one registry, give each a Collector, and tell them apart with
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

// NewGrouped returns a Collector whose metrics of locks have the label "group", with the value
// that group returns for the lock's name. With a nil group it is New.
//
// group runs for several events of each lock, in many goroutines. It must be quick, and must always
// return the same for a name. Bytes that are not UTF-8 are replaced by U+FFFD.
//
// The series of the known groups exist from the start, and those of any other from its first event.
// Once there are 100 groups, further ones are counted together as "other".
func NewGrouped(group func(name string) string, known ...string) *Collector {
	if group == nil {
		return New()
	}
	f := newFamilies("group")
	g := newGroups(f, known)
	return &Collector{families: f, seriesOf: func(name string) *series { return g.lookUp(group(name)) }}
}

// Observe counts an event. It is a redlock.Observer, and must get all events of its Locker, or
// the gauges drift.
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
