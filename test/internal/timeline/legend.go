package timeline

// legend explains each class of shape. One without a height is a dot.
var legend = []struct {
	class  string
	height float64
	text   string
}{
	{"wait", 2, "waits"},
	{"hold", 11, "holds the lock"},
	{"shared", 11, "holds it shared"},
	{"late", 11, "lease over, still at work"},
	{"kept", 3, "minimum hold"},
	{"overlap", 11, "two holders"},
	{"violation", 11, "violation"},
	{"fault", 11, "fault"},
	{"write", 0, "write"},
	{"stale", 0, "stale write"},
	{"refused", 0, "a gate refuses it"},
	{"promised", 4, "faults within the promises"},
	{"stall", 11, "the machine stood still"},
}

// drawLegend explains what the picture shows, from the height y on. It returns the picture's height.
func (p *picture) drawLegend(y float64) float64 {
	const sample, gap = 18, 6
	x := float64(margin)
	for _, entry := range legend {
		if !p.used[entry.class] {
			continue
		}
		need := sample + 3*gap + textWidth(entry.text)
		if x+need > width {
			x = margin
			y += rowHeight
		}
		if entry.height == 0 {
			p.dot(entry.class, x+sample-gap, y)
		} else {
			p.rect(entry.class, box{x, y - entry.height/2, sample, entry.height})
		}
		p.text("small muted", x+sample+gap, y, entry.text)
		x += need
	}
	return y + rowHeight
}
