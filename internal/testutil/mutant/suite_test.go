package mutant

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

// library has a function of each shape that a schema must forward, or leave alone.
const library = `package lib

const limit = 3

func Limit() int { return limit }

func Sum(_ string, first, second int, more ...int) (sum int, ok bool) {
	defer func() { sum += first + second }()
	for _, n := range more {
		sum += n
	}
	return sum, true
}

type box[T any] struct{ value T }

func (box *box[T]) Put(value T) { box.value = value }

func (box[T]) Kind(int) string { return "box" }

func Zero[T any]() (T, bool) { return *new(T), len("zero") > 0 }

func Calm(calmed *bool) { *calmed = recover() != nil }
`

const libraryTest = `package lib

import "testing"

func TestAll(t *testing.T) {
	if Limit() != 3 {
		t.Error("wrong: Limit")
	}
	if sum, ok := Sum("", 1, 2, 3, 4); sum != 10 || !ok {
		t.Error("wrong: Sum", sum, ok)
	}
	var b box[int]
	b.Put(1)
	if b.value != 1 || b.Kind(0) != "box" {
		t.Error("wrong: box", b.value, b.Kind(0))
	}
	if _, ok := Zero[int](); !ok {
		t.Error("wrong: Zero")
	}
	calmed := false
	func() {
		defer Calm(&calmed)
		panic("boom")
	}()
	if !calmed {
		t.Error("wrong: Calm")
	}
}
`

// verdict is a mutant of library, and a part of what the suite must say about it.
type verdict struct {
	name   string
	old    string
	new    string
	caught bool
	want   string
}

// checkVerdicts runs the mutants as one suite, and returns how many binaries that took.
func checkVerdicts(t *testing.T, verdicts []verdict) int {
	testaid.Long(t, "builds and runs tests")
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	for file, text := range map[string]string{"go.mod": "module lib\ngo 1.26\n", "lib.go": library, "lib_test.go": libraryTest} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	suite := Suite{Root: ".", Caught: regexp.MustCompile("wrong: .*")}
	scratch := t.TempDir()
	builder := newBuilder(suite.Root, scratch)
	builds := map[string]buildFunc{}
	for _, v := range verdicts {
		build, err := builder.add(v.name, Mutant{Test: "TestAll", edits: []edit{{"lib.go", v.old, v.new}}})
		if err != nil {
			t.Fatal(err)
		}
		builds[v.name] = build
	}
	for _, v := range verdicts {
		got, err := suite.catch(v.name, Mutant{Test: "TestAll"}, builds[v.name])
		if err != nil {
			got = err.Error()
		}
		if (err == nil) != v.caught || !strings.Contains(got, v.want) {
			t.Errorf("%s: caught is %v, with %q; want %v, with %q", v.name, err == nil, got, v.caught, v.want)
		}
	}
	binaries, err := os.ReadDir(scratch)
	if err != nil {
		t.Fatal(err)
	}
	return len(binaries)
}

func TestABinaryOfManyMutantsRunsOnlyTheChosenOne(t *testing.T) {
	binaries := checkVerdicts(t, []verdict{
		{"variadic", "sum += n", "sum -= n", true, "wrong: Sum -4 true"},
		{"same-function", "return sum, true", "return sum, false", true, "wrong: Sum 10 false"},
		{"no-result", "box.value = value", "", true, "wrong: box 0 box"},
		{"no-names", `return "box"`, `return "bag"`, true, "wrong: box 1 bag"},
		{"harmless", "return limit", "return 3", false, "not caught"},
		{"crash", "return limit", "panic(0)", false, "not because it caught the mutant"},
	})
	if binaries != 1 {
		t.Errorf("%d binaries, want 1", binaries)
	}
}

func TestAMutantThatNoSchemaExpressesIsBuiltAlone(t *testing.T) {
	checkVerdicts(t, []verdict{
		{"constant", "limit = 3", "limit = 4", true, "wrong: Limit"},
		{"generic", `len("zero")`, `len("")`, true, "wrong: Zero"},
		{"recover", "recover() != nil", "nil != recover()", false, "not caught"},
		{"syntax", "return limit", "return (", false, "do not compile"},
	})
}

func TestAMutantThatDoesNotCompileIsNamed(t *testing.T) {
	checkVerdicts(t, []verdict{
		{"stale", "sum += n", "sum += n + gone", false, "lib.go (mutant stale):10: undefined: gone"},
	})
}
