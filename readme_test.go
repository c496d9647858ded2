package redlock_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readText(t *testing.T, file string) string {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// textsBetween returns each text that stands between begin and end. There must be one at least.
func textsBetween(t *testing.T, text, begin, end string) []string {
	t.Helper()
	var found []string
	for _, rest := range strings.Split(text, begin)[1:] {
		if inside, _, closed := strings.Cut(rest, end); closed {
			found = append(found, inside)
		}
	}
	if found == nil {
		t.Fatalf("no text between %q and %q", begin, end)
	}
	return found
}

// TestReadmeExampleCompiles: the Go example of the README is the one in
// example_test.go, which compiles.
func TestReadmeExampleCompiles(t *testing.T) {
	compiled := textsBetween(t, readText(t, "example_test.go"), "\t\t// README begin\n", "\t\t// README end\n")[0]
	compiled = strings.TrimPrefix(strings.ReplaceAll(compiled, "\n\t\t", "\n"), "\t\t")
	if shown := textsBetween(t, readText(t, "README.md"), "```go\n", "```\n")[0]; shown != compiled {
		t.Errorf("the README shows\n%s\nbut what compiles is\n%s", shown, compiled)
	}
}

// TestRecipesShowWhatCompiles: each block of Go in docs/recipes.md stands in an example, whatever its indentation.
func TestRecipesShowWhatCompiles(t *testing.T) {
	var examples string
	for _, pattern := range []string{"examples/*/main.go", "*/example_test.go", "contrib/*/example_test.go"} {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			examples += strings.ReplaceAll(readText(t, file), "\t", "")
		}
	}
	for _, shown := range textsBetween(t, readText(t, "docs/recipes.md"), "```go\n", "```\n") {
		if !strings.Contains(examples, strings.ReplaceAll(shown, "\t", "")) {
			t.Errorf("no example has\n%s", shown)
		}
	}
}
