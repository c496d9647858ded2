//go:build linux

package main

import (
	"strings"
	"syscall"
	"testing"
)

// The exit code of status --free tells a free lock from one that is held, and from one of
// which too few nodes can tell: a node that restarted may have forgotten it.
func TestStatusFree(t *testing.T) {
	t.Parallel()
	f := newLongForgetful(t)
	free := func(code int) {
		t.Helper()
		quiet := f.run("status", "-q", "--free", "n")
		quiet.want(t, code, "")
		if said := quiet.stderr != ""; said != (code == 69) {
			t.Errorf("with exit code %d, -q said %q, want a message exactly if the code is 69", code, quiet.stderr)
		}
		word := map[int]string{0: "n: free\n", 75: "n: held by ", 69: "n: not known: "}[code]
		if r := f.run("status", "--free", "n"); r.code != code || !strings.HasPrefix(r.stdout, word) {
			t.Errorf("%+v, want %d and %q", r, code, word)
		}
		if r := f.run("status", "n"); r.code != 0 || !strings.HasPrefix(r.stdout, word) {
			t.Errorf("got %+v, want success and output that begins with %q", r, word)
		}
	}
	free(0)
	holder := startEnv(t, f.env, f.args("run", "n", "sh", "-c", "echo; exec sleep 1000")...)
	holder.Line()
	free(75)
	holder.Signal(syscall.SIGTERM)
	holder.WantExit(128 + 15)
	free(0)
	f.forget(2, 0)
	free(69)
	f.run("status", "--free").want(t, 64, "")
}
