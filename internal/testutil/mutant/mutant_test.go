package mutant

import "testing"

func TestMutantsThatNoLongerFitAreFound(t *testing.T) {
	m, err := Parse("# why\nrun TestSim\nfile a.go\n--- old\n\tx()\n--- new\n\ty()\n--- old\nz\n--- new\n\n--- file b.go\n--- old\nu\n--- new\nv\n")
	if err != nil || m.Test != "TestSim" {
		t.Fatalf("Parse returned %+v, %v, want a mutant for TestSim", m, err)
	}
	plant := func(a, b string) (map[string]string, error) {
		return m.Apply(func(file string) (string, error) { return map[string]string{"a.go": a, "b.go": b}[file], nil })
	}
	if got, err := plant("\tx()\nz\n", "u"); got["a.go"] != "\ty()\n\n" || got["b.go"] != "v" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, sources := range [][2]string{{"\tx()\n\tx()\nz\n", "u"}, {"\tx()\n", "u"}, {"\tx()\nz\n", "x"}} {
		if _, err := plant(sources[0], sources[1]); err == nil {
			t.Errorf("fits %q", sources)
		}
	}
}

func TestAMutantCannotChooseItsSeeds(t *testing.T) {
	if m, err := Parse("run TestSim -sim.seeds=5000\nfile a.go\n--- old\nx\n--- new\ny\n"); err == nil {
		t.Errorf("accepted: %+v", m)
	}
}
