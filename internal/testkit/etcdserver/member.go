package etcdserver

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"example.com/redlock/internal/testkit/internal/child"
	"example.com/redlock/internal/testkit/internal/loopback"
)

// Member is one server. It has the methods Addr, Kill, Freeze, Thaw and Restart. Restart returns
// once the member listens, because it cannot serve without the others: see Cluster.Healthy.
type Member struct {
	*child.Server
	peer, metrics loopback.Port
	dataDir       string
}

func (m *Member) name() string    { return strconv.Itoa(m.peer.Number) }
func (m *Member) peerURL() string { return "http://" + m.peer.Addr() }

func (m *Member) start(ctx context.Context, scheme string, args []string) error {
	dir, err := os.MkdirTemp("", "etcdserver")
	if err != nil {
		return err
	}
	m.dataDir = filepath.Join(dir, "data")
	m.Server, err = child.Start(ctx, child.Program{
		Name: "etcdserver", Dir: dir, Ready: m.listens,
		Quit: os.Kill, // an orderly end waits for clients, and for a successor
		Command: func(port int) *exec.Cmd {
			url := scheme + loopback.Port{Number: port}.Addr()
			return command(append([]string{
				"--name", m.name(), "--data-dir", m.dataDir,
				"--listen-client-urls", url, "--advertise-client-urls", url,
				"--listen-peer-urls", m.peerURL(), "--initial-advertise-peer-urls", m.peerURL(),
				"--listen-metrics-urls", "http://" + m.metrics.Addr(),
				"--unsafe-no-fsync", "--bcrypt-cost=4", "--logger=zap", "--log-level=error",
				"--pre-vote", // a member that comes back deposes no leader
			}, args...)...)
		},
	})
	return err
}

func command(args ...string) *exec.Cmd {
	cmd := child.Command("etcd", args...)
	cmd.Env = []string{"ETCD_UNSUPPORTED_ARCH=" + runtime.GOARCH} // and none of the user's ETCD_ settings
	return cmd
}

// listens tries the port that a member opens last.
func (m *Member) listens(ctx context.Context, _ int) (bool, error) {
	return accepts(ctx, m.metrics.Addr())
}

func accepts(ctx context.Context, addr string) (bool, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false, nil
	}
	return true, conn.Close()
}

// page returns what the member serves at path, or nothing if it does not answer.
func (m *Member) page(ctx context.Context, path string) string {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.metrics.Addr()+path, nil)
	if err != nil {
		return ""
	}
	response, err := client.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}
