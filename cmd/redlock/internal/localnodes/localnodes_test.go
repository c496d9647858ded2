package localnodes

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
)

func TestEmbeddedNodesListenUntilStop(t *testing.T) {
	nodes, err := Start(t.Context(), EngineEmbedded, 2, 0)
	if err != nil || len(nodes.URLs) != 2 {
		t.Fatalf("Start returned %q, %v, want two nodes", nodes.URLs, err)
	}
	var conns []net.Conn
	for _, url := range nodes.URLs {
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "redis://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		fmt.Fprint(conn, "*1\r\n$4\r\nPING\r\n")
		if reply, err := bufio.NewReader(conn).ReadString('\n'); reply != "+PONG\r\n" {
			t.Errorf("%s answered PING with %q, %v, want +PONG", url, reply, err)
		}
		conns = append(conns, conn)
	}
	if err := errors.Join(nodes.EndedEarly(), nodes.Stop()); err != nil {
		t.Error(err)
	}
	for _, conn := range conns {
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a read after Stop returned %v, want a closed connection", err)
		}
	}
}

func TestATakenPortIsNamed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	nodes, err := Start(t.Context(), EngineEmbedded, 1, port)
	defer nodes.Stop()
	if err == nil || !strings.Contains(SuggestPort(err, port).Error(), "choose another with --port") {
		t.Errorf("Start on a port in use returned %v, want an error for which SuggestPort names --port", err)
	}
}

func TestAnUnknownEngineIsWrongUsage(t *testing.T) {
	if _, err := Start(t.Context(), "steam", 1, 0); !errors.Is(err, exit.ErrUsage) {
		t.Errorf("got error %v, want exit.ErrUsage", err)
	}
}
