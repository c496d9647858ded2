package zkserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/internal/child"
	"example.com/redlock/internal/testkit/internal/loopback"
)

// Member is one server. It has the methods Addr, Kill, Freeze, Thaw and Restart. Restart returns
// when the member listens, because it cannot serve without others: see Cluster.Whole.
type Member struct {
	*child.Server
	id                       int
	dir                      string
	client, quorum, election loopback.Port
}

// defaults are the settings of every member. forceSnapshotSync keeps Debian's ZooKeeper 3.8.0 from losing
// confirmed writes. Without it a follower records a new epoch before it has logged what it has missed, and
// may win the next election with that gap (ZOOKEEPER-4785). The setting is for tests only: a member that gets a
// snapshot during an election keeps unconfirmed writes in its log, and may replay them at its next start.
const defaults = `clientPortAddress=127.0.0.1
admin.enableServer=false
tickTime=200
initLimit=50
syncLimit=15
maxSessionTimeout=3600000
maxClientCnxns=0
4lw.commands.whitelist=srvr,wchp
forceSync=no
forceSnapshotSync=true
preAllocSize=1024
fastleader.maxNotificationInterval=1000
`

func (m *Member) ports() []*loopback.Port { return []*loopback.Port{&m.client, &m.quorum, &m.election} }

func (m *Member) start(ctx context.Context, cfg Config) error {
	dir, err := os.MkdirTemp("", "zkserver")
	if err != nil {
		return err
	}
	m.dir = dir
	write := func(name string, text []byte) error { return os.WriteFile(filepath.Join(dir, name), text, 0o600) }
	err = errors.Join(write("myid", fmt.Append(nil, m.id)),
		write("zoo.cfg", fmt.Appendf(nil, "%sdataDir=%s\nclientPort=%d\n%s\n", defaults, dir, m.client.Number, strings.Join(cfg.Settings, "\n"))))
	if cfg.Snapshot != nil {
		err = errors.Join(err, os.Mkdir(filepath.Join(dir, "version-2"), 0o700), write("version-2/snapshot.0", cfg.Snapshot))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	m.Server, err = child.Start(ctx, child.Program{
		Name: "zkserver", Port: m.client.Number, Dir: dir, Quit: os.Kill,
		Command: func(int) *exec.Cmd { return cfg.command(dir) },
		Ready:   func(context.Context, int) (bool, error) { return m.says("Mode: ", "not currently serving"), nil },
	})
	return err
}

func jar(name string) string { return "/usr/share/java/" + name + ".jar" }

func (cfg Config) command(dir string) *exec.Cmd {
	jars := jar("zookeeper")
	// Debian's manifest leaves out a logger, and a part of what TLS needs.
	for _, name := range []string{"slf4j-simple", "netty-codec", "netty-resolver", "netty-transport-native-unix-common"} {
		jars += ":" + jar(name)
	}
	args := []string{
		"-cp", jars, "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		"-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.quorum.QuorumPeer=info", // its role in each election
		"-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
		"-Dzookeeper.jmx.log4j.disable=true", "-Djava.net.preferIPv4Stack=true",
		"-Djdk.net.hosts.file=/etc/hosts", // a server looks up its host's name, and must not wait for a name server
	}
	if !cfg.FullSpeed {
		args = append(args, "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dznode.container.checkIntervalMs=1000",
			"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote")
	}
	if cfg.KeepContainers { // the last value counts
		args = append(args, fmt.Sprint("-Dznode.container.checkIntervalMs=", math.MaxInt32))
	}
	cmd := child.Command("java", append(args, "org.apache.zookeeper.server.quorum.QuorumPeerMain", filepath.Join(dir, "zoo.cfg"))...)
	// The user's options may contradict these, for example with another garbage collector.
	cmd.Env = child.EnvWithout("JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS=", "_JAVA_OPTIONS=")
	return cmd
}

// RestartEmpty kills the member, and starts it again without its data. Settings must not change dataDir.
func (m *Member) RestartEmpty(ctx context.Context) error {
	if err := errors.Join(m.Kill(), os.RemoveAll(filepath.Join(m.dir, "version-2"))); err != nil {
		return err
	}
	return m.Restart(ctx)
}

// Epoch returns the epoch that a member of an ensemble has on its disk. It grows when the member joins a new leader.
// It fails if Settings has changed dataDir.
func (m *Member) Epoch() (int, error) {
	text, err := os.ReadFile(filepath.Join(m.dir, "version-2", "currentEpoch"))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(text))
}

// says reports whether the member describes itself with one of the phrases.
func (m *Member) says(phrases ...string) bool {
	text := m.Ask("srvr")
	return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(text, p) })
}

// Ask returns the reply to the four-letter command srvr or wchp, or "" if the member does not answer
// promptly.
func (m *Member) Ask(word string) string {
	const patience = 500 * time.Millisecond // it may be frozen
	conn, err := net.DialTimeout("tcp", m.client.Addr(), patience)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(conn, word)
	text, _ := io.ReadAll(conn)
	return string(text)
}
