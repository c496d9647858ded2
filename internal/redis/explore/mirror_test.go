package explore

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"
)

// A copy equals its original, and no later step changes a state that the search has kept.
func TestCopiesShareNothing(t *testing.T) {
	x := newSearch(&Config{Nodes: 3, Callers: long, Faults: 2, Of: network, Within: 3 * lapse})
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		s := x.first
		for moves := x.moves(nil, &s); len(moves) > 0 && x.err == nil; moves = x.moves(nil, &s) {
			s = x.after(&s, moves[rnd.IntN(len(moves))])
		}
		if x.err != nil {
			t.Fatalf("a random walk failed with %v, want no error:\n%s", x.err, x.trace())
		}
		x.path = nil
	}
	for _, p := range x.known {
		if twin := x.mirror.clone(p.machine); x.mirror.fingerprint(&twin) != p.fingerprint {
			t.Fatalf("the copy of a known state has another fingerprint: %+v", p.machine)
		}
	}
}

// The roles name fields of package client in strings, so the compiler does not notice a rename.
func TestEveryRoleNamesAField(t *testing.T) {
	unused := maps.Clone(roles)
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type)
	visit = func(typ reflect.Type) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(typ.Elem())
		case reflect.Struct:
			for field := range typ.Fields() {
				delete(unused, typ.Name()+"."+field.Name)
				visit(field.Type)
			}
		}
	}
	visit(reflect.TypeFor[machine]())
	for name := range unused {
		t.Errorf("%s has a role, but is no field", name)
	}
}

// Two states that symmetry takes for one must have the same future. Otherwise the search would
// miss some of the states that it finds without symmetry.
func TestSymmetryHidesNothing(t *testing.T) {
	cfg := &Config{Nodes: 2, Callers: ww, Settled: 1}
	reach := func(symmetric bool) (visited, classes map[sum]bool) {
		x := newSearch(cfg)
		visited, classes = map[sum]bool{}, map[sum]bool{}
		for todo := []state{x.settle()}; len(todo) > 0; todo = todo[1:] {
			for _, m := range x.possible(nil, &todo[0], x.usual) {
				s := todo[0]
				if x.apply(&s, m); !visited[s.sum(cfg, symmetric)] {
					visited[s.sum(cfg, symmetric)], classes[s.sum(cfg, true)], todo = true, true, append(todo, s)
				}
			}
		}
		return visited, classes
	}
	all, want := reach(false)
	if _, got := reach(true); !maps.Equal(got, want) || len(got) >= len(all) {
		t.Errorf("%d states are of %d classes; with symmetry %d are found", len(all), len(want), len(got))
	}
}
