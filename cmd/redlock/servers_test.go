//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/redisserver"
)

// otherServers returns the programs that scripts/install-servers.sh has installed in
// folders that match pattern. `make test-race` says which are left out.
func otherServers(t *testing.T, pattern string) []string {
	t.Helper()
	programs, err := filepath.Glob("../../bin/servers/" + pattern + "/bin/redis-server")
	if err != nil {
		t.Fatal(err)
	}
	return programs
}

// TestNewestServers has the newest Redis and the newest Valkey do the main job.
func TestNewestServers(t *testing.T) {
	t.Parallel()
	programs := otherServers(t, "newest-*")
	if len(programs) == 0 {
		t.Skip("make test-race installs them where micromamba is")
	}
	for _, program := range programs {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			env := []string{"REDLOCK_NODES=" + redisserver.StartWith(t, redisserver.Options{Program: program}).URL()}
			name := lockName(t)
			runEnv(t, env, "init").mustSucceed(t)
			holder := startEnv(t, env, "run", name, "--", "sh", "-c", "echo held; exec sleep 100")
			if got := holder.Line(); got != "held" {
				t.Fatal(got)
			}
			runEnv(t, env, "run", "-n", name, "--", "true").want(t, exit.CodeHeld, "")
			next := startEnv(t, env, "run", name, "--", "echo", "next")
			awaitByCommand(t, "the next is queued", func() bool {
				return strings.Contains(runEnv(t, env, "status", name).stdout, "in line")
			})
			holder.Signal(syscall.SIGTERM)
			if got := next.Line(); got != "next" {
				t.Error(got)
			}
			next.WantExit(0)
			if r := runEnv(t, env, "doctor"); r.code != 0 || strings.Contains(r.stdout, "to do") {
				t.Error(r)
			}
		})
	}
}

// TestAServerThatIsTooOld is told from one that is broken, and nothing is written to it.
// Redis 6.2 itself is asked where it is installed, and always one that repeats its words.
func TestAServerThatIsTooOld(t *testing.T) {
	t.Parallel()
	urls := map[string]string{"recorded": "redis://" + recorded(t, redis62)}
	for _, program := range otherServers(t, "redis-6.2") {
		urls["real"] = redisserver.StartWith(t, redisserver.Options{Program: program}).URL()
	}
	const says = `server version "6.2.6" is too old: a node needs Redis 7.0 or later, or Valkey`
	for name, url := range urls {
		for _, args := range [][]string{
			{"run", "-n", "x", "true"}, {"run", "x", "true"}, {"acquire", "x"}, {"init"}, {"init", "--reconfigure"}, {"status"}, {"doctor"},
			{"status", "x"}, {"status", "--free", "x"}, {"break", "x"},
		} {
			t.Run(name+" "+strings.Join(args, " "), func(t *testing.T) {
				t.Parallel()
				r := runEnv(t, []string{"REDLOCK_NODES=" + url}, args...)
				said := r.stdout + r.stderr
				if r.code != 78 || !strings.Contains(said, says) || strings.Contains(said, "script") || strings.Contains(said, "unreachable") {
					t.Error(r)
				}
			})
		}
	}
}

// redis62 is what Redis 6.2.6 answers to a client that greets it.
var redis62 = map[string]string{
	"SCRIPT":  "+19864616bcf1681e62d666afcf7b8f4797c98bbf\r\n",
	"EVALSHA": "-ERR Error running script (call to f_19864616bcf1681e62d666afcf7b8f4797c98bbf): @user_script:88: ERR syntax error\r\n",
	"INFO":    "$54\r\n# Server\r\nredis_version:6.2.6\r\nredis_mode:standalone\r\n\r\n",
	"SCAN":    "*2\r\n+0\r\n*0\r\n",
	"":        "-ERR syntax error\r\n", // all else
}

// recorded starts a server that answers commands with the replies given, and returns its
// address.
func recorded(t *testing.T, replies map[string]string) string {
	t.Helper()
	return cliproc.Serve(t, func(conn net.Conn) {
		for r := bufio.NewReader(conn); ; {
			command, err := readCommand(r)
			if err != nil {
				return
			}
			reply, known := replies[command]
			if !known {
				reply = replies[""]
			}
			_, _ = io.WriteString(conn, reply)
		}
	})
}

// readCommand reads a command with its arguments, and returns its name.
func readCommand(r *bufio.Reader) (name string, err error) {
	var count, length int
	if _, err := fmt.Fscanf(r, "*%d\r\n", &count); err != nil {
		return "", err
	}
	for i := range count {
		if _, err := fmt.Fscanf(r, "$%d\r\n", &length); err != nil {
			return "", err
		}
		text := make([]byte, length+len("\r\n"))
		if _, err := io.ReadFull(r, text); err != nil {
			return "", err
		}
		if i == 0 {
			name = string(text[:length])
		}
	}
	return name, nil
}
