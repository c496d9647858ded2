package zookeeper

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/need"
)

// curatorClient is a JVM that runs testdata/Recipes.java.
type curatorClient struct {
	*setup
	in  io.Writer
	out *bufio.Reader
}

func (s *setup) curator() curatorClient {
	s.Helper()
	var jars []string
	for _, name := range []string{"curator-recipes", "curator-framework", "curator-client", "guava", "zookeeper", "slf4j-nop"} {
		jar := "/usr/share/java/" + name + ".jar"
		if _, err := os.Stat(jar); err != nil {
			s.Fatalf("%v: make deps installs Curator", err)
		}
		jars = append(jars, jar)
	}
	java := exec.CommandContext(s.ctx, "java", "-cp", strings.Join(jars, ":"), "-XX:-UsePerfData", "-XX:+UseSerialGC",
		"-XX:TieredStopAtLevel=1", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-Djdk.net.hosts.file=/etc/hosts",
		"testdata/Recipes.java", strings.Join(cluster.Addrs(), ","))
	java.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return strings.Contains(name, "JAVA") && strings.HasSuffix(name, "_OPTIONS") // the user's may contradict these
	})
	java.Stderr = os.Stderr
	in, err := java.StdinPipe()
	s.want(err, nil)
	out, err := java.StdoutPipe()
	s.want(err, nil)
	s.want(java.Start(), nil)
	s.Cleanup(func() {
		_ = java.Process.Kill()
		_ = java.Wait()
	})
	return curatorClient{s, in, bufio.NewReader(out)}
}

// begin gives an order. The function waits until it is done.
func (c curatorClient) begin(order ...any) (wait func()) {
	c.Helper()
	_, err := fmt.Fprintln(c.in, order...)
	c.want(err, nil)
	return func() {
		c.Helper()
		if line, err := c.out.ReadString('\n'); line != "done\n" {
			c.Fatalf("Curator answers %v with %q, %v", order, line, err)
		}
	}
}

func (c curatorClient) lock(recipe string) (wait func()) {
	return c.begin("lock", recipe, c.base+"/job")
}

func (c curatorClient) unlock() { c.begin("unlock")() }

// One JVM serves all recipes, because it takes seconds to start.
func TestBesideCurator(t *testing.T) {
	need.Installed(t, need.Curator)
	s := parallelSetup(t)
	c, theirs := s.client(), s.curator()
	for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
		r := job(lasting)
		r.Mode, r.NoRenew = mode, true // a renewal would set a watch

		for _, recipe := range []string{"InterProcessMutex", "InterProcessMultiLock"} {
			t.Log(recipe, "shares a queue with mode", mode)
			first := s.hold(c, r)
			locked := theirs.lock(recipe)
			s.watched(s.entries(c, 2)[0]) // Curator watches our node only if it waits for it
			s.release(first)
			locked()
			s.refused(c, r, lockerr.ErrHeld)
			last := s.enqueue(c, r)
			theirs.unlock()
			s.release(last(nil))
			s.entries(c, 0)
		}

		for _, recipe := range []string{"readLock", "writeLock"} {
			t.Log(recipe, "is refused by mode", mode)
			theirs.lock(recipe)()
			s.refused(c, r, lockerr.ErrMismatch)
			theirs.unlock()
			s.entries(c, 0)
		}
	}

	// It queues in the children "locks" and "leases", so neither sees the other.
	s.base += "/semaphore"
	c = s.client()
	first := s.hold(c, job(lasting))
	theirs.lock("InterProcessSemaphoreMutex")()
	s.release(first)
	s.hold(c, job(lasting))
}
