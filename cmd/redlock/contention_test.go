//go:build linux

package main

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
)

// Fifty hosts start the same job at the same instant, on an overloaded machine. One runs it, and all others are told
// that it is held: late answers are not an outage.
//
// This test runs by itself, because its load would starve the others.
func TestCrowdBesideLoad(t *testing.T) {
	testaid.OptIn(t, "make suite NAME=crowd")
	for range 2 * runtime.NumCPU() {
		startCommand(t, exec.Command("sh", "-c", "while :; do :; done"))
	}
	for round := 0; round < 20 && !t.Failed(); round++ {
		t.Run("", func(t *testing.T) { runCrowd(t, 50) })
	}
	// A fast machine answers in time in spite of the load.
	t.Run("every answer is late", func(t *testing.T) {
		p := newPartition(t)
		for _, proxy := range p.proxies {
			proxy.SetDelay(faultproxy.ToClient, 300*time.Millisecond)
		}
		runCrowd(t, 50, p.victim()...)
	})
}

func runCrowd(t *testing.T, size int, flags ...string) {
	begin, letBegin := newBarrier(t)
	end, letEnd := newBarrier(t)
	name, unconfigured := lockName(t), t.TempDir()
	crowd := make([]*process, size)
	for i := range crowd {
		cmd := exec.Command("sh", "-c", `read _ <&3; exec "$@"`, "sh", binary)
		cmd.Args = append(append(cmd.Args, flags...), "run", "-n", name, "sh", "-c", "echo ran; exec cat")
		cmd.Env, cmd.Dir, cmd.Stdin, cmd.ExtraFiles = command(t, nil).Env, unconfigured, end, []*os.File{begin}
		crowd[i] = startCommand(t, cmd)
	}
	letBegin()
	await.True(t, patience, "all but one have left", func() bool {
		left := 0
		for _, p := range crowd {
			if p.Ended() {
				left++
			}
		}
		return left >= size-1
	})
	letEnd()
	ran := 0
	for _, p := range crowd {
		switch code, out := p.Wait(), p.Rest(); {
		case code == 0 && out == "ran\n":
			ran++
		case code != 75 || out != "":
			t.Errorf("exit code %d with %q, want 0 with ran, or 75 with no output; stderr:\n%s", code, out, p.Stderr)
		}
	}
	if ran != 1 {
		t.Errorf("%d commands ran, want 1", ran)
	}
}

// newBarrier returns a file whose readers all wait until open is called.
func newBarrier(t *testing.T) (r *os.File, open func()) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, func() { w.Close() }
}

// Five clients try at the same instant, and the winner holds the lock until the other four have exited. Exactly one
// must win each time.
func TestOneOfFiveWinsAtScale(t *testing.T) {
	testaid.Nightly(t, "it runs ten crowds of processes")
	t.Parallel()
	rounds := 10
	if soak.On() {
		rounds = 200
	}
	for round := 0; round < rounds && !t.Failed(); round++ {
		t.Run("", func(t *testing.T) { runCrowd(t, 5) })
	}
}
