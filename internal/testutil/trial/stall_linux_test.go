package trial

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"
)

const childEnv = "TRIAL_TEST_CHILD"

// Neither stop reaches the slack by itself, and the second lasts until the step ends. The test runs
// in a child process, because a shell would put a stopped job into the background.
func TestStopsOfTheProcessAddUp(t *testing.T) {
	if os.Getenv(childEnv) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), childEnv+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Errorf("the child process ended with %v, want success:\n%s", err, out)
		}
		return
	}
	const stop = `kill -STOP $0; sleep 0.3; kill -CONT $0`
	err := Timed(400*time.Millisecond, func() error {
		for range 2 {
			if err := exec.Command("sh", "-c", stop, strconv.Itoa(os.Getpid())).Run(); err != nil {
				t.Fatal(err)
			}
		}
		return errBug
	})
	if !isInconclusive(err) {
		t.Errorf("got %v, want an excuse", err)
	}
}
