package redlockprom

import "sync"

const (
	// maxGroups bounds the series, of which a group has 94. A function that returns a part of the
	// name with an id in it would otherwise fill the memory of this process, and of Prometheus.
	maxGroups = 100
	// otherGroup takes in the groups beyond maxGroups.
	otherGroup = "other"
)

// groups has the series of each group. A group is never removed, so the end of a wait or a lease
// finds the series that have counted its beginning.
type groups struct {
	families *families

	mu      sync.RWMutex // guards the fields below
	byValue map[string]*series
	// overflow is nil until a group finds no room. Then it is the series of otherGroup.
	overflow *series
}

// newGroups returns groups that have the series of all known ones, however many they are.
func newGroups(f *families, known []string) *groups {
	g := &groups{families: f, byValue: make(map[string]*series)}
	for _, group := range known {
		value := labelValue(group)
		g.byValue[value] = f.newSeries(value)
	}
	return g
}

// lookUp returns the series of a group, and makes them if it is new.
func (g *groups) lookUp(group string) *series {
	value := labelValue(group)
	g.mu.RLock()
	s := g.findLocked(value)
	g.mu.RUnlock()
	if s != nil {
		return s
	}
	return g.add(value)
}

// findLocked returns the series that count the group with this label value, or nil if there are none yet.
func (g *groups) findLocked(value string) *series {
	if s, ok := g.byValue[value]; ok {
		return s
	}
	return g.overflow
}

// add makes the series for a label value, unless another goroutine has just done that.
func (g *groups) add(value string) *series {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.findLocked(value); s != nil {
		return s
	}
	if len(g.byValue) >= maxGroups {
		g.overflow = g.families.newSeries(otherGroup)
		return g.overflow
	}
	s := g.families.newSeries(value)
	g.byValue[value] = s
	return s
}
