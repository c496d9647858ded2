//go:build linux

package advisory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/subprocess"
	"example.com/redlock/test/internal/fixture"
)

// serverEnv makes the test binary a holder, and has the URL of its server.
const serverEnv = "ADVISORY_TEST_SERVER"

func TestMain(m *testing.M) {
	server := os.Getenv(serverEnv)
	if server == "" {
		fixture.Main(m, len(faults))
	} else if err := hold(context.Background(), server); err != nil {
		fmt.Fprintln(os.Stderr, "holder:", err)
		os.Exit(1)
	}
}

// view is how the holder of a lock fares after a fault.
type view struct{ Told, Wrote bool }

// hold acquires a lock of each kind, and prints their deadlines. When its input ends, it tries to write under
// each lock, and prints its views.
func hold(ctx context.Context, server string) error {
	clients, deadlines := map[kind]client{}, map[kind]time.Time{}
	for _, k := range kinds {
		c, err := k.open(ctx, server)
		if err != nil {
			return err
		}
		if acquired, err := c.acquire(ctx); !acquired {
			return errors.Join(fmt.Errorf("%s: not acquired", k), err)
		}
		clients[k], deadlines[k] = c, c.deadline()
	}
	out := json.NewEncoder(os.Stdout)
	if err := out.Encode(deadlines); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		return err
	}
	views := map[kind]view{}
	for k, c := range clients {
		views[k] = view{Told: c.told(), Wrote: c.write(ctx) == nil}
	}
	return out.Encode(views)
}

// holder is a process that runs hold.
type holder struct {
	subprocess.Process
	deadlines map[kind]time.Time
	in, out   *os.File
}

// startHolder returns when the holder has all its locks.
func startHolder(t *testing.T, server string) *holder {
	t.Helper()
	self, err := os.Executable()
	fixture.Must(t, err)
	stdin, in, err := os.Pipe()
	fixture.Must(t, err)
	out, stdout, err := os.Pipe()
	fixture.Must(t, err)
	process, err := subprocess.Start(self, []string{serverEnv + "=" + server}, stdin, stdout)
	fixture.Must(t, errors.Join(err, stdin.Close(), stdout.Close()))
	t.Cleanup(func() { _, _, _ = process.Kill(), in.Close(), out.Close() }) // it has usually ended by then
	h := &holder{Process: process, in: in, out: out}
	h.read(t, &h.deadlines)
	return h
}

// finish lets the holder write, and returns its views.
func (h *holder) finish(t *testing.T) (views map[kind]view) {
	t.Helper()
	fixture.Must(t, h.in.Close())
	h.read(t, &views)
	return views
}

func (h *holder) read(t *testing.T, into any) {
	t.Helper()
	fixture.Must(t, h.out.SetReadDeadline(time.Now().Add(fixture.Patience)))
	fixture.Must(t, json.NewDecoder(h.out).Decode(into))
}
