package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestCheckFindsWhatOnlyOneSystemBuilds plants errors into files for Windows.
func TestCheckFindsWhatOnlyOneSystemBuilds(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	for name, text := range map[string]string{
		"go.mod":       "module example.org/a\n\ngo 1.26\n",
		"a.go":         "package a\n\nimport _ \"time\"\n\nfunc A() int { return a() }\n",
		"a_unix.go":    "//go:build unix\n\npackage a\n\nfunc a() int { return 1 }\n",
		"a_windows.go": "package a\n\nimport \"os\"\n\nfunc a() string { x := 1; return syscall.Getpagesize() }\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, platform := range []string{"linux/amd64", "darwin/arm64"} {
		if faults := check(platform, []string{"./..."}); len(faults) > 0 {
			t.Errorf("%s: %v", platform, faults)
		}
	}
	found := fmt.Sprint(check("windows/amd64", []string{"./..."}))
	for _, want := range []string{`"os" imported and not used`, "declared and not used: x", "undefined: syscall", "a.go:5:23: cannot use a()"} {
		if !strings.Contains(found, want) {
			t.Errorf("found %s, want %q", found, want)
		}
	}
	if len(check("windows/amd64", []string{"./missing"})) == 0 {
		t.Error("a package that is missing is fine")
	}
}
