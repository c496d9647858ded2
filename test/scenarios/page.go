package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The table is between these marks. All other text of the page is kept.
const (
	beginMark = "<!-- begin scenarios: written by `make scenarios`; do not edit -->\n"
	endMark   = "<!-- end scenarios -->\n"
)

// pictureDir is the directory of the timelines, relative to the page. They are in docs because the manual shows them.
const pictureDir = "../../docs/scenarios"

// page is a Markdown file with a place for the table.
type page struct {
	path   string
	before string
	after  string
}

func readPage(path string) (page, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return page{}, err
	}
	before, rest, _ := strings.Cut(string(text), beginMark)
	_, after, found := strings.Cut(rest, endMark)
	if !found {
		return page{}, fmt.Errorf("%s has no place for the table between %q and %q", path, beginMark, endMark)
	}
	return page{path, before, after}, nil
}

// write writes the pictures, and then the page that links to them.
func (p page) write(results []result) error {
	dir := filepath.Dir(p.path)
	if err := os.MkdirAll(filepath.Join(dir, pictureDir), 0o755); err != nil {
		return err
	}
	for _, r := range results {
		if err := os.WriteFile(filepath.Join(dir, r.picturePath()), []byte(r.picture()), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(p.path, []byte(p.before+beginMark+"\n"+table(results)+"\n"+endMark+p.after), 0o644)
}

func (s scenario) picturePath() string { return pictureDir + "/" + s.file + ".svg" }

func table(results []result) string {
	var b strings.Builder
	b.WriteString("| what happens | servers |")
	for _, l := range locks {
		fmt.Fprintf(&b, " %s |", l.name)
	}
	b.WriteString("\n|" + strings.Repeat("---|", 2+len(locks)) + "\n")
	for _, r := range results {
		fmt.Fprintf(&b, "| [%s](%s) | %s |", r.title, r.picturePath(), r.servers.name)
		for _, l := range locks {
			cell := "not run"
			if o, played := r.outcomeOf(l); played {
				cell = o.cell()
			}
			fmt.Fprintf(&b, " %s |", cell)
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (o outcome) cell() string {
	text := o.safety()
	if len(o.harms()) > 0 {
		text = "**" + text + "**"
	}
	if o.lacksTokens {
		text += ", because it has no tokens for a gate"
	}
	if outage := o.availability(); outage != "" {
		text += ", but " + outage
	}
	return text
}
