package cliproc

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// ExitAtOnce spares a process the second that the race detector waits at its end.
const ExitAtOnce = "GORACE=atexit_sleep_ms=0"

// Client is the command of some version, with its settings. It inherits only PATH from the test.
type Client struct {
	Path string
	Env  []string
}

// With returns the same command with more settings, which override those that it has.
func (c Client) With(env ...string) Client { return Client{c.Path, slices.Concat(c.Env, env)} }

// Start starts the command in a directory of its own.
func (c Client) Start(t *testing.T, args ...string) *Process {
	t.Helper()
	cmd := exec.Command(c.Path, args...)
	cmd.Dir = t.TempDir()
	// Without this file a released command would read /etc/redlock.yaml.
	if err := os.WriteFile(filepath.Join(cmd.Dir, "redlock.yaml"), []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=/", ExitAtOnce}, c.Env...)
	return Start(t, cmd, nil)
}

// Want runs the command, checks its exit code, and returns its output.
func (c Client) Want(t *testing.T, code int, args ...string) string {
	t.Helper()
	p := c.Start(t, args...)
	p.WantExit(code)
	return strings.TrimSpace(p.Rest())
}

// Queue starts a run of the owner ann that prints its token once it has the lock, and then keeps
// the lock. args end with the name.
func (c Client) Queue(t *testing.T, args ...string) *Process {
	t.Helper()
	return c.Start(t, slices.Concat([]string{"run", "--owner", "ann"}, args, []string{"sh", "-c", "echo $REDLOCK_FENCE; exec sleep 1000"})...)
}

// Hold is Queue, but waits for the lock and returns the token too.
func (c Client) Hold(t *testing.T, args ...string) (*Process, uint64) {
	t.Helper()
	p := c.Queue(t, args...)
	return p, Token(t, p.Line())
}

// TakesAfter takes a lock, checks that its token is above an earlier one, and returns the token.
// args end with the name.
func (c Client) TakesAfter(t *testing.T, earlier uint64, args ...string) uint64 {
	t.Helper()
	token := Token(t, c.Want(t, 0, slices.Concat([]string{"run"}, args, []string{"printenv", "REDLOCK_FENCE"})...))
	WantGrowth(t, earlier, token)
	return token
}

// BreakHeld breaks a lock, which must be held by then. args end with the name.
func (c Client) BreakHeld(t *testing.T, args ...string) {
	t.Helper()
	if broken := Decode[Lock](t, c.Want(t, 0, append([]string{"break", "--json"}, args...)...)); !broken.Held {
		t.Errorf("break found %+v", broken)
	}
}

// Sees runs status or list, and compares the locks that it reports.
func (c Client) Sees(t *testing.T, want []Lock, args ...string) {
	t.Helper()
	if got := Locks(t, c.Want(t, 0, append([]string{"--json"}, args...)...)); !slices.Equal(got, want) {
		t.Errorf("%q reports\n%+v, want\n%+v", args, got, want)
	}
}

// Lock is what status, list and break report of a name, without what depends on the time or the
// servers. The fields are released JSON, so they do not follow the command's own types.
type Lock struct {
	Name    string `json:"name"`
	Owner   string `json:"owner"`
	Held    bool   `json:"held"`
	Partial bool   `json:"partial"`
	Broken  bool   `json:"broken"`
	Kept    bool   `json:"kept"`
	Foreign bool   `json:"foreign"`
	Readers int    `json:"readers"`
	Token   uint64 `json:"token"`
}

// Locks decodes a Lock from each line of text.
func Locks(t *testing.T, text string) (locks []Lock) {
	t.Helper()
	for line := range strings.Lines(text) {
		locks = append(locks, Decode[Lock](t, line))
	}
	return locks
}

// Decode reads one JSON value. It ignores unknown fields, because a later version may add some.
func Decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return v
}

// Token parses a fencing token that a command has printed.
func Token(t *testing.T, text string) uint64 {
	t.Helper()
	token, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// WantGrowth checks that a token is above an earlier one.
func WantGrowth(t *testing.T, earlier, later uint64) {
	t.Helper()
	if later <= earlier {
		t.Errorf("token %d after %d", later, earlier)
	}
}
