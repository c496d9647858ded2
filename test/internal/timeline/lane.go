package timeline

import (
	"slices"
	"time"

	"example.com/redlock/test/internal/history"
)

// lane is the strip of one client or node. It has rows of faults, and below them rows of calls.
type lane struct {
	actor  string
	faults [][]history.Period
	calls  [][]*history.Call
}

func (l *lane) height() float64 {
	return float64(max(len(l.faults)+len(l.calls), 1))*rowHeight + 2*lanePadding
}

// lanes returns those of the clients, and then those of the nodes.
func (p *picture) lanes() []*lane {
	var actors []string
	for _, kind := range []history.Kind{history.ClientJoined, history.NodeJoined} {
		for _, e := range p.history {
			if e.Kind == kind && !slices.Contains(actors, e.Actor) {
				actors = append(actors, e.Actor)
			}
		}
	}
	faults := slices.DeleteFunc(p.history.Periods(history.Fault, history.Wipe, history.Quarantined), func(f history.Period) bool { return !f.Touches(p.window) })
	calls := slices.DeleteFunc(p.history.Calls(), func(c *history.Call) bool { return !extent(c).Touches(p.window) })
	var lanes []*lane
	for _, actor := range actors {
		own := func(f history.Period) bool { return f.Actor == actor }
		calling := func(c *history.Call) bool { return c.Client == actor }
		lanes = append(lanes, &lane{actor, rows(faults, own, p.faultExtent), rows(calls, calling, p.callExtent)})
	}
	return lanes
}

// extent is the whole time of a call.
func extent(c *history.Call) history.Span {
	return history.Span{From: c.Wait.From, To: max(c.Wait.To, c.Work.To)}
}

func (p *picture) callExtent(c *history.Call) (left, right float64) {
	return p.x(extent(c).From), p.x(extent(c).To)
}

// faultExtent includes the label, which may be wider than the fault.
func (p *picture) faultExtent(f history.Period) (left, right float64) {
	label := p.labelX(f)
	return min(p.x(f.From), label), max(p.x(f.To), label+textWidth(f.Text)+labelPadding)
}

// labelX is where the label of a fault begins: inside it if there is room, or else beside it.
func (p *picture) labelX(f history.Period) float64 {
	left, right := p.x(f.From), p.x(f.To)
	need := textWidth(f.Text) + labelPadding
	switch {
	case left+need <= right:
		return left + labelPadding
	case right+need <= width:
		return right + labelPadding
	}
	return left - need
}

// rows puts each chosen item into the first row that has room for it.
func rows[T any](items []T, chosen func(T) bool, extent func(T) (left, right float64)) [][]T {
	var rows [][]T
	var ends []float64
	for _, item := range items {
		if !chosen(item) {
			continue
		}
		left, right := extent(item)
		i := slices.IndexFunc(ends, func(end float64) bool { return end <= left })
		if i < 0 {
			i = len(rows)
			rows = append(rows, nil)
			ends = append(ends, 0)
		}
		rows[i] = append(rows[i], item)
		ends[i] = right
	}
	return rows
}

// x returns where a time lies, or the nearest edge if it is outside of the window.
func (p *picture) x(t time.Duration) float64 {
	part := float64(t-p.window.From) / float64(max(p.window.Len(), 1))
	return plotLeft + min(max(part, 0), 1)*(plotRight-plotLeft)
}
