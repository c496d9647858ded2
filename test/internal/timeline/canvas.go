package timeline

import (
	"encoding/xml"
	"fmt"
	"strings"
	"unicode/utf8"
)

// style has the looks of each class of shape. The picture brings its own background, so it is
// legible on light and dark pages.
const style = `text{font:12px system-ui,-apple-system,"Segoe UI",Helvetica,Arial,sans-serif;fill:#1f2328}
.title{font-size:15px;font-weight:600}.muted{fill:#59636e}.small{font-size:11px}.light{font-size:11px;fill:#fff}
.alarm{font-size:11px;font-weight:600;fill:#b3121f}.end{text-anchor:end}.middle{text-anchor:middle}
.headline{font-size:19px;font-weight:600}.safe{fill:#1a7f37}.harmed{fill:#d1242f}.out{fill:#c8ecd0;stroke:#1a7f37}.outage{fill:#59636e}
.page{fill:#fff;stroke:#d1d9e0}.lane{fill:#f3f5f7}.grid{fill:#d8dee4}
.hold{fill:#0b62c4}.shared{fill:#7db7f5}.late{fill:url(#hatch);stroke:#0b62c4}.wait{fill:#8c959f}.kept{fill:#8250df}
.fault{fill:#ffd980;stroke:#b07d00}.promised{fill:#57b36c}.stall{fill:#59636e;fill-opacity:.25}
.overlap{fill:#d1242f}.band{fill:#d1242f;fill-opacity:.13}.violation{fill:none;stroke:#d1242f;stroke-width:2}
.write{fill:#1f2328;stroke:#fff}.stale{fill:#d1242f;stroke:#fff}.refused{fill:#fff;stroke:#1a7f37;stroke-width:2}`

const hatch = `<pattern id="hatch" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">` +
	`<rect width="5" height="5" fill="#fff"/><rect width="1.5" height="5" fill="#0b62c4"/></pattern>`

// canvas collects shapes. Texts lie above all others.
type canvas struct{ shapes, texts strings.Builder }

// box is a rectangle, in pixels from the top left.
type box struct{ x, y, width, height float64 }

func (c *canvas) rect(class string, b box) {
	fmt.Fprintf(&c.shapes, `<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`+"\n", class, b.x, b.y, b.width, b.height)
}

func (c *canvas) dot(class string, x, y float64) {
	fmt.Fprintf(&c.shapes, `<circle class="%s" cx="%.1f" cy="%.1f" r="4.5"/>`+"\n", class, x, y)
}

// text puts a line of text with its middle at the height y.
func (c *canvas) text(class string, x, y float64, text string) {
	const toBaseline = 4
	fmt.Fprintf(&c.texts, `<text class="%s" x="%.1f" y="%.1f">%s</text>`+"\n", class, x, y+toBaseline, escape(text))
}

func (c *canvas) svg(title string, height float64) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%.0[2]f" viewBox="0 0 %[1]d %.0[2]f" role="img">
<title>%[3]s</title>
<style>%[4]s</style>
<defs>%[5]s</defs>
<rect class="page" x="0.5" y="0.5" width="%[6]d" height="%.0[7]f" rx="6"/>
%[8]s%[9]s</svg>
`, width, height, escape(title), style, hatch, width-1, height-1, c.shapes.String(), c.texts.String())
}

func escape(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // a Builder takes everything
	return b.String()
}

// textWidth estimates the pixels of a small text, generously.
func textWidth(text string) float64 { return 6.2 * float64(utf8.RuneCountInString(text)) }
