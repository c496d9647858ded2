//go:build unix

package cmdline

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellWords(t *testing.T) {
	for _, s := range []string{"a", "a/b.c:1", "-x", "*", "it's", "a b", "ключ", "\xff'\n", "$(x)", "`x`", `\`} {
		out, err := exec.Command("bash", "-c", "printf %s "+ShellWord(s)).Output()
		if err == nil && s == "-x" {
			out, err = exec.Command("bash", "-c", "printf %s -- "+ShellWord(s)).Output()
			out = []byte(strings.TrimPrefix(string(out), "--"))
		}
		if err != nil || string(out) != s {
			t.Errorf("%q became %q, %v", s, out, err)
		}
	}
}

// A word that vanished would make the next flag the value of this one.
func TestEmptyValueIsAWord(t *testing.T) {
	got := Writer{}.With("cluster", "").With("plain-keys", "true").Init().String()
	if want := "run: redlock init --cluster '' --plain-keys"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
