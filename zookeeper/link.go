package zookeeper

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// These are operations of ZooKeeper's protocol.
const (
	opCreate       = 1
	opGetData      = 4
	opSync         = 9
	opGetChildren2 = 12
	opCreate2      = 15
)

// eventXid marks the event of a watch, which is not a reply to a request. It is -1.
const eventXid = 1<<32 - 1

// Each packet begins with its length, which these sizes include.
const (
	replyHeader   = 20 // length, xid, zxid, error
	pathInRequest = 16 // length, xid, operation, length of the path
	largestReply  = 64 << 20
)

var errNoZooKeeper = errors.New("the answer is not ZooKeeper's")

// link is one connection to one member. It adds five things that the client library lacks:
//
//   - It reads the session timeout that the server has chosen.
//   - It reads the zxid of each reply: see hasLostDataOf.
//   - It sends a create as create2, whose reply has the czxid. That saves a request for each lock.
//   - It sets a watch with each Get of an entry, which only the event callback sees. The client's
//     own watches cannot be cancelled, and it restores them after a reconnect with a data race.
//   - It tells when a request has been sent: see pipelined.
type link struct {
	dialed
	supervisor supervisor
	lastZxid   *atomic.Int64 // the route's
	// replacing is set while the supervisor looks for a better link.
	replacing atomic.Bool
	// received counts bytes, so that a long reply is not mistaken for silence.
	received atomic.Uint64
	// handshake closes the link if its member does not establish the session in time.
	handshake *time.Timer
	// in, packet and unread belong to the client's reader.
	in             *bufio.Reader
	packet, unread []byte

	mu          sync.Mutex // guards what follows
	timeout     time.Duration
	established bool      // set once the handshake is answered
	lastRead    time.Time // of any bytes
	readErr     error
	closed      bool
	creates     map[uint32]bool  // by xid, until the reply
	czxids      map[string]int64 // by path, until czxid is called
	touches     touches
	pipelined   []*pipelined
	// owed counts the unanswered requests. The link is watched while there are any.
	owed         int
	stopWatching func()
}

func newLink(conn dialed, handshakeTimeout time.Duration, supervisor supervisor, lastZxid *atomic.Int64) *link {
	l := &link{
		dialed: conn, supervisor: supervisor, lastZxid: lastZxid, creates: map[uint32]bool{}, czxids: map[string]int64{},
		touches: touches{known: time.Now()},
	}
	l.in = bufio.NewReader(recordingReader{l})
	l.handshake = time.AfterFunc(handshakeTimeout, l.cut)
	return l
}

// recordingReader reads the connection of a link, and records that bytes have arrived.
type recordingReader struct{ link *link }

func (r recordingReader) Read(p []byte) (int, error) {
	l := r.link
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.received.Add(uint64(n))
		l.mu.Lock()
		l.lastRead = time.Now()
		l.mu.Unlock()
	}
	return n, err
}

// setOwed sets the number of unanswered requests, and starts or stops watching. A closed link has none. mu is held.
func (l *link) setOwed(n int) {
	if l.closed || n < 0 {
		n = 0
	}
	switch {
	case l.owed == 0 && n > 0:
		l.stopWatching = l.supervisor.watch(l)
	case l.owed > 0 && n == 0:
		l.stopWatching()
	}
	l.owed = n
}

// Close is called by the client whenever it abandons the connection.
func (l *link) Close() error {
	l.mu.Lock()
	l.closed = true
	l.setOwed(0)
	l.mu.Unlock()
	return l.Conn.Close()
}

// cut makes the client reconnect to the next member. The session survives.
func (l *link) cut() { _ = l.Close() }

func (l *link) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

func (l *link) silentSince(t time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastRead.Before(t)
}

// Write takes one whole packet: length, xid, operation and arguments.
//
// If a request cannot be written, Write closes the link and reports success, so that only the reader reports the
// failure. Given an error, the client (as of v1.0.4) would answer the request twice, and hang for ever if the
// request repeats a login.
func (l *link) Write(p []byte) (int, error) {
	l.mu.Lock()
	if !l.established { // the handshake has no operation
		l.mu.Unlock()
		return l.Conn.Write(p)
	}
	p = l.rewrite(p)
	l.recordSent(p)
	l.setOwed(l.owed + 1)
	l.mu.Unlock()
	if _, err := l.Conn.Write(p); err != nil {
		l.cut()
	}
	return len(p), nil
}

// rewrite turns a create into a create2, and sets the watch flag in the Get of an entry. It returns a
// copy of the request p if it changes it. mu is held.
func (l *link) rewrite(p []byte) []byte {
	op := binary.BigEndian.Uint32(p[8:])
	switch {
	case op == opCreate:
		l.creates[binary.BigEndian.Uint32(p[4:])] = true
		p = slices.Clone(p)
		binary.BigEndian.PutUint32(p[8:], opCreate2)
	case op == opGetData && isEntry(p[pathInRequest:len(p)-1]):
		p = slices.Clone(p)
		p[len(p)-1] = 1
	}
	return p
}

func isEntry(path []byte) bool {
	_, is := parseNode(string(path))
	return is
}

// Read passes on what the server has sent, unchanged.
func (l *link) Read(p []byte) (int, error) {
	if len(l.unread) == 0 {
		err := l.readPacket()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.readErr = err
		if err != nil {
			return 0, err
		}
		l.recordReply(l.packet)
		l.unread = l.packet
	}
	n := copy(p, l.unread)
	l.unread = l.unread[n:]
	return n, nil
}

func (l *link) readPacket() error {
	length, err := l.in.Peek(4)
	if err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(length)) + 4
	if size < replyHeader || size > largestReply {
		return errNoZooKeeper
	}
	l.packet = slices.Grow(l.packet[:0], size)[:size]
	_, err = io.ReadFull(l.in, l.packet)
	return err
}

// recordReply records the session timeout from the reply to the handshake, the zxid of every other reply, and the
// czxid from the reply to a create. mu is held.
func (l *link) recordReply(p []byte) {
	xid := binary.BigEndian.Uint32(p[4:])
	if xid != eventXid {
		l.setOwed(l.owed - 1)
	}
	if !l.established {
		l.established = true
		l.handshake.Stop()
		l.timeout = time.Duration(binary.BigEndian.Uint32(p[8:])) * time.Millisecond
		return
	}
	if zxid := int64(binary.BigEndian.Uint64(p[8:])); zxid > l.lastZxid.Load() {
		l.lastZxid.Store(zxid)
	}
	if l.creates[xid] {
		delete(l.creates, xid)
		const pathAt, statSize = replyHeader + 4, 68 // the stat begins with the czxid
		if statAt := len(p) - statSize; statAt > pathAt {
			l.czxids[string(p[pathAt:statAt])] = int64(binary.BigEndian.Uint64(p[statAt:]))
		}
	}
}

// czxid returns and forgets the czxid of a node that was created over this link, or returns 0.
func (l *link) czxid(path string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer delete(l.czxids, path)
	return l.czxids[path]
}

// outcome returns the timeout of the session, and why the link has ended.
func (l *link) outcome() (time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.timeout, l.readErr
}
