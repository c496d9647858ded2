package redlock_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"example.com/redlock"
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

// The example of the README is also the one that go doc shows. The tests of the command run it on a real server.
func TestReadmeShowsExampleOpen(t *testing.T) {
	example := textsBetween(t, readText(t, "example_test.go"), "func ExampleOpen() {\n\t", "\n}\n")[0]
	example = strings.ReplaceAll(example, "\n\t", "\n")
	if shown := textsBetween(t, readText(t, "README.md"), "```go\n", "\n```\n")[0]; shown != example {
		t.Errorf("the README shows\n%s\nbut ExampleOpen is\n%s", shown, example)
	}
}

// This line of docs/getting-started.md is here so that it is compiled. The tests of the command run it too.
func _(ctx context.Context) (*redlock.Locker, error) {
	lk, err := redlock.Open(ctx, []string{"redis://localhost:6379"}, nil)
	return lk, err
}
