package interop

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/need"
)

// packages is the folder with the npm packages at the versions in
// package-lock.json, installed once for all tests.
var packages = sync.OnceValues(installPackages)

var packagesDir string // empty if nothing was installed

const installWithin = 2 * time.Minute

// installPackages runs none of the packages' own install scripts.
func installPackages() (string, error) {
	dir, err := os.MkdirTemp("", "redlock-interop-")
	if err != nil {
		return "", err
	}
	packagesDir = dir
	for _, name := range []string{"package.json", "package-lock.json", "worker.js"} {
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), text, 0o600)
		}
		if err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), installWithin)
	defer cancel()
	npm := exec.CommandContext(ctx, "npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund")
	npm.Dir = dir
	if said, err := npm.CombinedOutput(); err != nil {
		return "", fmt.Errorf("npm ci: %w\n%s", err, said)
	}
	return dir, nil
}

// removeNode ends the shared process and removes the packages.
func removeNode() error {
	stopSharedNode()
	if packagesDir == "" {
		return nil
	}
	return os.RemoveAll(packagesDir)
}

// jitter is the back-off of rivals between attempts, shorter than their defaults so
// that a few seconds of contention are many attempts.
func jitter() time.Duration { return time.Duration(5+backOffs.Add(7)%10) * time.Millisecond }

// backOffs makes successive back-offs differ, so that rivals do not try in step.
var backOffs atomic.Int64

// nodeProcess is a process of Node.js that runs worker.js.
type nodeProcess struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	ended chan struct{} // closed when there is no more output

	mu      sync.Mutex // guards what follows, and writes to in
	last    int
	waiting map[int]chan reply
}

type request struct {
	ID     int      `json:"id"`
	Op     string   `json:"op"`
	Nodes  []string `json:"nodes,omitempty"`
	Client int      `json:"client,omitempty"`
	Name   string   `json:"name,omitempty"`
	TTL    int64    `json:"ttl,omitempty"` // ms
	Handle string   `json:"handle,omitempty"`
}

type reply struct {
	ID      int
	Handle  string
	At      instant `json:",string"`
	Until   instant `json:",string"`
	Refused bool
	Error   string
}

func startNode() (*nodeProcess, error) {
	dir, err := packages()
	if err != nil {
		return nil, err
	}
	p := &nodeProcess{waiting: make(map[int]chan reply), ended: make(chan struct{})}
	p.cmd = exec.Command("node", "worker.js")
	p.cmd.Dir, p.cmd.Stderr = dir, os.Stderr
	out, err := p.cmd.StdoutPipe()
	if err == nil {
		p.in, err = p.cmd.StdinPipe()
	}
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	go p.read(out)
	return p, nil
}

func (p *nodeProcess) read(out io.Reader) {
	defer close(p.ended)
	for s := bufio.NewScanner(out); s.Scan(); {
		var r reply
		if err := json.Unmarshal(s.Bytes(), &r); err != nil {
			r.Error = err.Error()
		}
		p.mu.Lock()
		to := p.waiting[r.ID]
		delete(p.waiting, r.ID)
		p.mu.Unlock()
		if to != nil {
			to <- r
		}
	}
}

// ask sends a request. When ctx ends it asks to stop, and still waits for the
// reply: the lock may have been had.
func (p *nodeProcess) ask(ctx context.Context, r request) (reply, error) {
	to := make(chan reply, 1)
	if err := p.send(&r, to); err != nil {
		return reply{}, err
	}
	done := ctx.Done()
	for {
		select {
		case answer := <-to:
			switch {
			case answer.Error != "":
				return answer, errors.New(answer.Error)
			case answer.Refused && ctx.Err() != nil:
				return answer, ctx.Err()
			case answer.Refused:
				return answer, errRefused
			}
			return answer, nil
		case <-done:
			done = nil
			if err := p.send(&request{Op: "stop", Handle: strconv.Itoa(r.ID)}, make(chan reply, 1)); err != nil {
				return reply{}, err
			}
		case <-p.ended:
			return reply{}, errors.New("the process of Node.js has ended")
		}
	}
}

func (p *nodeProcess) send(r *request, to chan reply) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last++
	r.ID = p.last
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	p.waiting[r.ID] = to
	_, err = p.in.Write(append(line, '\n'))
	return err
}

func (p *nodeProcess) stop() {
	_ = p.in.Close()
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.kill()
	}
	_ = p.cmd.Wait() // killed or not, it is gone
}

// kill ends the process without giving it time to do anything.
func (p *nodeProcess) kill() {
	_ = p.cmd.Process.Kill()
	<-p.ended
}

// nodeClient is a Redlock with connections of its own, in a process of Node.js.
type nodeClient struct {
	*nodeProcess
	number int
}

// sharedNode has all clients that no test kills: Node.js takes long to start.
var sharedNode = sync.OnceValues(func() (*nodeProcess, error) {
	p, err := startNode()
	if err == nil {
		stopSharedNode = p.stop
	}
	return p, err
})

var stopSharedNode = func() {}

func openNode(t *testing.T, addrs []string) client {
	t.Helper()
	return openNodeIn(t, sharedNode, addrs)
}

func openNodeIn(t *testing.T, process func() (*nodeProcess, error), addrs []string) *nodeClient {
	t.Helper()
	need.Installed(t, need.Node, need.NPM)
	p, err := process()
	if err != nil {
		t.Fatal(err)
	}
	r, err := p.ask(context.Background(), request{Op: "open", Nodes: addrs})
	if err != nil {
		t.Fatal(err)
	}
	return &nodeClient{p, r.ID}
}

func (c *nodeClient) lock(ctx context.Context, op, name string, ttl time.Duration) (held, error) {
	r, err := c.ask(ctx, request{Op: op, Client: c.number, Name: name, TTL: ttl.Milliseconds()})
	if err != nil {
		return nil, err
	}
	return &nodeLock{c: c, handle: r.Handle, ttl: ttl, had: r.At, end: r.Until}, nil
}

func (c *nodeClient) try(name string, ttl time.Duration) (held, error) {
	return c.lock(context.Background(), "try", name, ttl)
}

func (c *nodeClient) wait(ctx context.Context, name string, ttl time.Duration) (held, error) {
	return c.lock(ctx, "wait", name, ttl)
}

func (c *nodeClient) close() {
	_, _ = c.ask(context.Background(), request{Op: "close", Client: c.number}) // fails only if the process is gone
}

type nodeLock struct {
	c        *nodeClient
	handle   string
	ttl      time.Duration
	had, end instant
}

func (h *nodeLock) from() instant  { return h.had }
func (h *nodeLock) until() instant { return h.end }

func (h *nodeLock) extend() error {
	r, err := h.c.ask(context.Background(), request{Op: "extend", Handle: h.handle, TTL: h.ttl.Milliseconds()})
	if err == nil {
		h.end = r.Until
	}
	return err
}

func (h *nodeLock) release() (instant, error) {
	r, err := h.c.ask(context.Background(), request{Op: "release", Handle: h.handle})
	return r.At, err
}

// TestPackagesArePinned: every machine gets the same packages, byte by byte, from
// wherever its npm is set up to get them.
func TestPackagesArePinned(t *testing.T) {
	var lock struct {
		Packages map[string]struct{ Version, Integrity, Resolved string }
	}
	text, err := os.ReadFile("package-lock.json")
	if err == nil {
		err = json.Unmarshal(text, &lock)
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, p := range lock.Packages {
		if name != "" && (p.Version == "" || p.Integrity == "") {
			t.Errorf("%s is not pinned", name)
		}
		if p.Resolved != "" {
			t.Errorf("%s names where it was got", name)
		}
	}
	if len(lock.Packages) < 3 {
		t.Errorf("%d packages", len(lock.Packages))
	}
}
