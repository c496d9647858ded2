package client

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the golden files with what the code does now")

// TestGolden runs the scenarios in testdata. Each block of a file has one command, a line of dashes, and
// the expected output.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			raw, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, string(raw))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if got != string(raw) {
				t.Errorf("differs; got:\n%s", got)
			}
		})
	}
}

// replay runs the commands in a file, and returns the file with the actual output.
func replay(t *testing.T, file string) string {
	var out strings.Builder
	s := scenario{t: t}
	for block := range strings.SplitSeq(strings.TrimRight(file, "\n"), "\n\n") {
		var command string
		for line := range strings.SplitSeq(block, "\n") {
			if line == "----" {
				break
			}
			fmt.Fprintln(&out, line)
			if !strings.HasPrefix(line, "#") {
				command = line
			}
		}
		if command != "" {
			fmt.Fprintf(&out, "----\n%s\n", s.do(command))
		}
		out.WriteString("\n")
	}
	return strings.TrimRight(out.String(), "\n") + "\n"
}
