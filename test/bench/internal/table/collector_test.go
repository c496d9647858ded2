package table

import (
	"testing"

	"example.com/redlock/test/bench/internal/load"
)

func TestTheCollectorIsComparedAndJudged(t *testing.T) {
	list := []section{collectorSection(CollectorRun)}
	fill(list, func(c load.Config, r *load.Result) {
		if err := c.Check(); err != nil {
			t.Errorf("%s: %v", c.Peer, err)
		}
		if c.Peer == collected {
			r.CyclesPerS = map[int]float64{1: 96, 128: 94}[c.C]
		}
	})
	parts := recipeParts(machine{}, Config{}, nil, nil, list[0])
	wantAll(t, joinParts(parts), "| 1 caller | 100 | 100 µs | 96.0 | 100 µs | **0.96** (0.96–0.96) | 0 |\n")
	wantAll(t, verdicts(list), "at least 0.95 | **0.96** (0.96–0.96) | met |", "at least 0.95 | **0.94** (0.94–0.94) | **missed** |")
	if err := checkPage("../../../../docs/benchmarks.md", parts); err != nil {
		t.Error(err)
	}
}
