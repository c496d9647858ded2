package ui

import (
	"strings"

	"example.com/redlock"
	"example.com/redlock/internal/shared/cmdline"
)

// Render returns text, which describes err, with the command that err suggests written for the settings in w. The
// library has written it without those that only we know, such as the nodes. Render a text once, just before it is
// printed.
func Render(w cmdline.Writer, text string, err error) string {
	s, ok := NodeError[*cmdline.Suggestion](err)
	if !ok {
		return text
	}
	return strings.ReplaceAll(text, s.String(), s.With(w).String())
}

// RenderFindings renders the texts and the remedies of findings in place.
func RenderFindings(w cmdline.Writer, findings []redlock.Finding) {
	for i := range findings {
		f := &findings[i]
		f.Text = Render(w, f.Text, f.Err)
		if s := cmdline.Attached(f); s != nil {
			f.Remedy = Render(w, f.Remedy, s)
		}
	}
}
