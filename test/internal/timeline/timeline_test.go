package timeline

import (
	"encoding/xml"
	"slices"
	"testing"
	"time"

	"example.com/redlock/test/internal/history"
)

const markup = `<script>&"'`

// overlap has two holders from 2 s to 3 s, and markup in each text.
var overlap = history.History{
	{At: 0, Kind: history.NodeJoined, Actor: "node " + markup},
	{At: 0, Kind: history.ClientJoined, Actor: "A"},
	{At: 0, Kind: history.ClientJoined, Actor: "B"},
	{At: 0, Kind: history.Asked, ID: 1, Actor: "A", Name: markup},
	{At: 0, Kind: history.Granted, ID: 1},
	{At: time.Second, Kind: history.Fault, ID: 2, Actor: "node " + markup, Text: "fault " + markup},
	{At: time.Second, Kind: history.Asked, ID: 3, Actor: "B", Name: markup},
	{At: 2 * time.Second, Kind: history.Granted, ID: 3},
	{At: 3 * time.Second, Kind: history.Valid, ID: 1},
	{At: 4 * time.Second, Kind: history.Valid, ID: 3},
}

type shape struct {
	Class string  `xml:"class,attr"`
	X     float64 `xml:"x,attr"`
	Width float64 `xml:"width,attr"`
}

type drawing struct {
	Rects []shape  `xml:"rect"`
	Texts []string `xml:"text"`
}

func draw(t *testing.T, window history.Span) (d drawing) {
	t.Helper()
	svg := SVG("title "+markup, overlap, history.Check(overlap, 0), window)
	if err := xml.Unmarshal([]byte(svg), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d drawing) count(s shape) int {
	return len(slices.DeleteFunc(slices.Clone(d.Rects), func(r shape) bool { return r != s }))
}

func TestTextStaysText(t *testing.T) {
	d := draw(t, overlap.Span())
	for _, want := range []string{"title " + markup, "node " + markup, "fault " + markup, markup, "two holders for 1s", "4 s"} {
		if !slices.Contains(d.Texts, want) {
			t.Errorf("no text %q in %q", want, d.Texts)
		}
	}
}

func TestAnOverlapIsRedInBothLanes(t *testing.T) {
	const second = (plotRight - plotLeft) / 4.0
	if d := draw(t, overlap.Span()); d.count(shape{"overlap", plotLeft + 2*second, second}) != 2 {
		t.Errorf("got the rectangles %+v, want two overlaps during the third second", d.Rects)
	}
}

func TestOnlyTheWindowIsDrawn(t *testing.T) {
	d := draw(t, history.Span{From: 3500 * time.Millisecond, To: 4 * time.Second})
	if d.count(shape{"hold", plotLeft, plotRight - plotLeft}) != 1 || slices.Contains(d.Texts, "two holders") {
		t.Errorf("got the drawing %+v, want one hold across the whole plot, and no text \"two holders\"", d)
	}
}
