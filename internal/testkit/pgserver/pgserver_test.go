//go:build linux

package pgserver_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.AllLong() // they start servers
	goleak.VerifyTestMain(m)
}

const patience = time.Minute

// Each session is a process of its own. One server goes through all faults, because a new one
// costs a second.
func TestFaultsReachOpenSessionsAndDataLast(t *testing.T) {
	need.Installed(t, need.Postgres)
	s, err := pgserver.Start(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, s.Stop()) })
	c := dial(t, s)

	must(t, s.Freeze())
	must(t, c.send("Q", "CREATE TABLE kept ()"))
	if err := c.finish(200 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a frozen server answers: got %v, want os.ErrDeadlineExceeded", err)
	}
	must(t, s.Thaw(), c.finish(patience))

	must(t, s.Kill())
	if err := c.finish(patience); !errors.Is(err, io.EOF) {
		t.Fatalf("the session of a killed server ends with %v", err)
	}
	must(t, s.Restart(t.Context()))
	c = dial(t, s)
	must(t, c.send("Q", "TABLE kept"), c.finish(patience))
	must(t, s.Freeze(), s.Stop())
	if s.Alive() {
		t.Error("alive after Stop")
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// session speaks as much of PostgreSQL's protocol as a statement needs.
type session struct{ net.Conn }

func dial(t *testing.T, s *pgserver.Server) session {
	t.Helper()
	conn, err := net.Dial("tcp", s.Addr())
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	const version = "\x00\x03\x00\x00"
	c := session{conn}
	must(t, c.send("", version+"user\x00test\x00database\x00postgres\x00"), c.finish(patience))
	return c
}

func (c session) send(kind, text string) error {
	text += "\x00"
	_, err := c.Write(append(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(text))), text...))
	return err
}

// finish reads until the server is ready for a statement, or reports an error.
func (c session) finish(within time.Duration) error {
	_ = c.SetReadDeadline(time.Now().Add(within))
	var head struct {
		Kind byte
		Size uint32
	}
	for head.Kind != 'Z' {
		if err := binary.Read(c, binary.BigEndian, &head); err != nil {
			return err
		}
		body := make([]byte, head.Size-4)
		if _, err := io.ReadFull(c, body); err != nil || head.Kind == 'E' {
			return fmt.Errorf("%q, %v", body, err)
		}
	}
	return nil
}
