//go:build linux

package compat

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var recordAPI = flag.String("record-api", "", "write api.txt in this `folder`, of the released source that is in it")

// TestReleasedAPI finds every exported name of 62b49af as it was: with its type, its fields and
// methods, and its value if it is a constant. An interface has the same methods, and no more.
func TestReleasedAPI(t *testing.T) {
	if *recordAPI != "" {
		text := strings.Join(listAPI(t, *recordAPI), "\n") + "\n"
		if err := os.WriteFile(filepath.Join(*recordAPI, "api.txt"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	today := listAPI(t, "../..")
	for _, line := range readLines(t, secondRelease+"/api.txt") {
		if slices.Contains(today, line) {
			continue
		}
		name, _, _ := strings.Cut(line, " ")
		now := slices.DeleteFunc(slices.Clone(today), func(l string) bool { return !strings.HasPrefix(l, name+" ") })
		t.Errorf("released: %s\ntoday:    %s", line, strings.Join(now, ", "))
	}
}
