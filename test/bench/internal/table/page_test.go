package table

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func pageWith(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantPage(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("reading the page returned %q, %v; want %q", got, err, want)
	}
}

func TestOnlyTheGivenPartsAreRewritten(t *testing.T) {
	page := func(a, b, c string) string {
		return "before\n" + part{"a", a}.marked() + "between\n" + part{"b", b}.marked() + part{"c", c}.marked() + "after\n"
	}
	path := pageWith(t, page("old", "old", "old"))
	if err := rewritePage(path, []part{{"c", "new c"}, {"a", "new a"}}); err != nil {
		t.Fatal(err)
	}
	wantPage(t, path, page("new a", "old", "new c"))
}

func TestAPageThatDoesNotExistIsMade(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	if err := rewritePage(path, []part{{"a", "new"}}); err != nil {
		t.Fatal(err)
	}
	wantPage(t, path, beginMark("a")+"\nnew\n\n"+endMark("a"))
}

func TestAPageNeedsBothMarks(t *testing.T) {
	for name, write := range map[string]func(Config) error{
		"redis summary":       func(c Config) error { return Write(t.Context(), c, "") },
		"stores summary":      func(c Config) error { return WriteStores(t.Context(), c) },
		"services arrivals":   func(c Config) error { return WriteServices(t.Context(), c) },
		"overloads":           func(c Config) error { return WriteOverloads(t.Context(), c) },
		"semaphores arrivals": func(c Config) error { return WriteSemaphores(t.Context(), c) },
		"sets free":           func(c Config) error { return WriteSets(t.Context(), c) },
		"capacity":            func(c Config) error { return WriteCapacity(t.Context(), c) },
		"headline":            func(c Config) error { return WriteHeadline(t.Context(), c) },
		"calls":               func(c Config) error { return WriteCalls(t.Context(), c) },
		"programs":            func(c Config) error { return WritePrograms(t.Context(), c.Path) },
	} {
		begin, end := beginMark(name), endMark(name)
		for _, text := range []string{"", begin, end, end + begin} {
			err := write(Config{Path: pageWith(t, text)})
			if err == nil || !strings.Contains(err.Error(), "has no section") || !strings.Contains(err.Error(), name) {
				t.Errorf("writing to the page %q returned %v, want an error that it has no section %q", text, err, name)
			}
		}
	}
}

func TestTheResultsPageHasAllMarks(t *testing.T) {
	const path = "../../README.md"
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	parts := slices.Concat(
		redisParts(machine{}, Config{}, nil), storesParts(machine{}, Config{}, nil), programParts(machine{}, nil),
		servicesParts(machine{}, Config{}, section{}, nil), overloadParts(machine{}, Config{}, nil),
		semaphoreParts(machine{}, Config{}, nil), setParts(machine{}, Config{}, nil),
		capacityParts(machine{}, Config{}, newCapacityRows(Run)), callParts(machine{}, Config{}, section{}),
		headlineParts(machine{}, Config{}, nil),
	)
	if err := checkPage(path, parts); err != nil {
		t.Error(err)
	}
}
