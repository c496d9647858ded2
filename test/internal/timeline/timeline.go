// Package timeline draws a history as SVG, with a lane for each client and node.
package timeline

import (
	"slices"
	"strconv"
	"time"

	"example.com/redlock/test/internal/history"
)

// The measures of the picture, in pixels.
const (
	width        = 880
	margin       = 14
	plotLeft     = 100
	plotRight    = width - 24
	plotTop      = 56
	rowHeight    = 19
	barHeight    = 15
	lanePadding  = 3
	laneGap      = 4
	labelPadding = 4
)

// picture is a drawing in progress.
type picture struct {
	canvas
	history history.History
	report  *history.Report
	window  history.Span
	origin  time.Duration   // is 0 s on the axis
	rowOf   map[int]float64 // the middle of each call's row, by its ID
	used    map[string]bool // the classes that the legend must explain
	oneName bool            // names and tokens would only distract
}

// SVG draws the part of a history that lies in window. r is the history's report. The axis counts
// from the first call of Acquire.
func SVG(title string, h history.History, r *history.Report, window history.Span) string {
	p := newPicture(h, r)
	p.window = window
	p.text("title", margin, 22, title)
	bottom := p.drawLanes(p.lanes())
	p.nameFirstViolation()
	return p.svg(title, p.drawLegend(bottom+36))
}

func newPicture(h history.History, r *history.Report) *picture {
	p := &picture{history: h, report: r, origin: h.Span().From, rowOf: make(map[int]float64), used: make(map[string]bool)}
	if i := slices.IndexFunc(h, func(e history.Event) bool { return e.Kind == history.Asked }); i >= 0 {
		p.origin = h[i].At
	}
	return p
}

// drawLanes draws all that has a time, and returns the height at which the lanes end.
func (p *picture) drawLanes(lanes []*lane) float64 {
	bottom := float64(plotTop)
	for _, l := range lanes {
		p.rect("lane", box{plotLeft, bottom, plotRight - plotLeft, l.height()})
		bottom += l.height() + laneGap
	}
	p.drawAxis(bottom)
	p.drawPeriods(bottom)
	top := float64(plotTop)
	for _, l := range lanes {
		p.drawLane(l, top)
		top += l.height() + laneGap
	}
	p.drawViolations(bottom)
	p.drawWrites()
	return bottom
}

// bar draws the visible part of a span around the height y, and returns its width.
func (p *picture) bar(class string, s history.Span, y, height float64) float64 {
	if s.To < s.From || !s.Touches(p.window) {
		return 0
	}
	const leastVisible = 1.5
	b := box{p.x(s.From), y - height/2, max(p.x(s.To)-p.x(s.From), leastVisible), height}
	p.rect(class, b)
	p.used[class] = true
	return b.width
}

// column draws a span across all lanes.
func (p *picture) column(class string, s history.Span, bottom float64) {
	p.bar(class, s, (plotTop+bottom-laneGap)/2, bottom-laneGap-plotTop)
}

func (p *picture) drawAxis(bottom float64) {
	step := tickStep(p.window.Len())
	for t := p.origin + (p.window.From - p.origin).Truncate(step); t <= p.window.To; t += step {
		if t >= p.window.From {
			p.rect("grid", box{p.x(t), plotTop, 1, bottom - plotTop})
			p.text("muted middle", p.x(t), bottom+10, strconv.FormatFloat((t-p.origin).Seconds(), 'f', -1, 64)+" s")
		}
	}
}

// tickStep returns a round step that divides length into twelve parts at most.
func tickStep(length time.Duration) time.Duration {
	for unit := time.Millisecond; ; unit *= 10 {
		for _, step := range []time.Duration{unit, 2 * unit, 5 * unit} {
			if length <= 12*step {
				return step
			}
		}
	}
}

func (p *picture) drawPeriods(bottom float64) {
	for _, promised := range p.history.Periods(history.Promised) {
		p.bar("promised", promised.Span, plotTop-4, 4)
	}
	for _, stall := range p.history.Stalls() {
		p.column("stall", stall, bottom)
	}
}

func (p *picture) drawLane(l *lane, top float64) {
	p.text("end", plotLeft-8, top+l.height()/2, l.actor)
	y := top + lanePadding + rowHeight/2.0
	for _, row := range l.faults {
		for _, f := range row {
			class := "fault"
			if f.Kind == history.Quarantined {
				class = "out"
			}
			p.bar(class, f.Span, y, barHeight)
			p.text("small", p.labelX(f), y, f.Text)
		}
		y += rowHeight
	}
	for _, row := range l.calls {
		for _, c := range row {
			p.drawCall(c, y)
		}
		y += rowHeight
	}
}

func (p *picture) drawCall(c *history.Call, y float64) {
	p.rowOf[c.ID] = y
	p.bar("wait", c.Wait, y, 2)
	if !c.Granted {
		return
	}
	const noticeable = 20 * time.Millisecond // every program takes a moment to stop
	if late := (history.Span{From: c.Hold.To, To: c.Work.To}); late.Len() > noticeable {
		p.bar("late", late, y, barHeight-1)
	}
	class := "hold"
	ink := "light"
	if c.Shared {
		class = "shared"
		ink = "small"
	}
	room := p.bar(class, c.Hold, y, barHeight)
	if c.MinHold > 0 {
		p.bar("kept", history.Span{From: c.Hold.From, To: c.Hold.From + c.MinHold}, y+barHeight/2, 3)
	}
	labels := []string{c.Name}
	if c.Token != 0 {
		labels = []string{c.Name + ", token " + lastDigits(c.Token.String()), c.Name}
	}
	if p.oneName {
		labels = []string{"holds"}
	}
	if i := slices.IndexFunc(labels, func(l string) bool { return textWidth(l)+2*labelPadding <= room }); i >= 0 {
		p.text(ink, p.x(c.Hold.From)+2*labelPadding, y, labels[i])
	}
}

// lastDigits shortens a token that a store has taken from its clock.
func lastDigits(token string) string {
	const most = 7
	if len(token) <= most {
		return token
	}
	return "…" + token[len(token)-most:]
}

func (p *picture) shows(v history.Violation) bool { return len(v.Calls) > 0 && v.Touches(p.window) }

// drawViolations marks all that are visible.
func (p *picture) drawViolations(bottom float64) {
	for _, v := range p.report.Violations {
		if !p.shows(v) {
			continue
		}
		p.column("band", v.Span, bottom)
		class := "violation"
		if v.Rule == history.Exclusion {
			class = "overlap"
		}
		for _, c := range v.Calls {
			if y, drawn := p.rowOf[c.ID]; drawn {
				p.bar(class, v.Span, y, barHeight)
			}
		}
	}
}

func (p *picture) nameFirstViolation() {
	i := slices.IndexFunc(p.report.Violations, p.shows)
	if i < 0 {
		return
	}
	v := p.report.Violations[i]
	label := "violated: " + string(v.Rule)
	if v.Rule == history.Exclusion {
		label = "two holders for " + v.Len().Round(time.Millisecond).String()
	}
	p.text("alarm", min(p.x(v.From), plotRight-textWidth(label)), plotTop-13, label)
}

// drawWrites draws one dot for each write: that of the resource without a gate. A refusal by the gate comes beside it.
func (p *picture) drawWrites() {
	for _, e := range p.history {
		y, drawn := p.rowOf[e.ID]
		if !drawn || !p.window.Contains(e.At) {
			continue
		}
		x := p.x(e.At)
		var class string
		switch {
		case slices.Contains(p.report.StaleWrites, e):
			class = "stale"
		case e.Kind == history.DidWrite && !e.Gated:
			class = "write"
		case e.Kind == history.Refused:
			class = "refused"
			x += 11
		default:
			continue
		}
		p.dot(class, x, y)
		p.used[class] = true
	}
}
