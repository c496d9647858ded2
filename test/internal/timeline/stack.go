package timeline

import (
	"fmt"
	"slices"
	"time"

	"example.com/redlock/test/internal/history"
)

// Panel is one of several histories in a picture.
type Panel struct {
	Title string
	// Verdict stands beside the title, in red if Harmed and otherwise in green.
	Verdict string
	Harmed  bool
	History history.History
	Report  *history.Report
	// Outage gets a lane of its own if there is an OutageText. It is taken to outlast the picture.
	Outage     history.Span
	OutageText string
}

// Stack draws panels one above the other, for comparison. Each is the history of one name, and
// shows the same length of time from its first call of Acquire.
func Stack(title, subtitle string, length time.Duration, panels []Panel) string {
	const panelGap = 4
	page := &picture{used: make(map[string]bool)}
	page.text("headline", margin, 24, title)
	page.text("muted", margin, 46, subtitle)
	top := 36.0
	for _, panel := range panels {
		p := newPicture(panel.History, panel.Report)
		p.window = history.Span{From: p.origin - length/100, To: p.origin + length}
		p.used = page.used
		p.oneName = true
		bottom := p.drawPanel(panel)
		p.nameLateWrites()
		fmt.Fprintf(&page.shapes, "<g transform=\"translate(0 %.0f)\">\n%s%s</g>\n", top, p.shapes.String(), p.texts.String())
		top += bottom - panelGap
	}
	return page.svg(title, page.drawLegend(top+44))
}

// drawPanel returns the height at which its lanes end.
func (p *picture) drawPanel(panel Panel) float64 {
	const headingY = plotTop - 14
	verdict := "safe"
	if panel.Harmed {
		verdict = "harmed"
	}
	cost := ""
	if panel.OutageText != "" {
		cost = ", but " + panel.OutageText
	}
	fmt.Fprintf(&p.texts, `<text class="title" x="%d" y="%d">%s: <tspan class="%s">%s</tspan>%s</text>`+"\n",
		margin, headingY+4, escape(panel.Title), verdict, escape(panel.Verdict), escape(cost))
	lanes := p.lanes()
	if panel.OutageText == "" {
		return p.drawLanes(lanes)
	}
	all := &lane{actor: "all clients"}
	bottom := p.drawLanes(append(lanes, all))
	y := bottom - laneGap - all.height()/2
	p.bar("outage", panel.Outage, y, barHeight)
	p.text("light", p.x(panel.Outage.From)+labelPadding, y, panel.OutageText+" →")
	return bottom
}

// nameLateWrites says in words what became of them, so that the reader needs no legend.
func (p *picture) nameLateWrites() {
	for _, e := range p.history {
		switch {
		case slices.Contains(p.report.StaleWrites, e):
			p.text("alarm", p.x(e.At)+9, p.rowOf[e.ID], "stale write")
		case e.Kind == history.Refused:
			p.text("small safe", p.x(e.At)+20, p.rowOf[e.ID], "write refused")
		}
	}
}
