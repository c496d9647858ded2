//go:build linux

package budget

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"example.com/redlock/test/internal/replay"
)

// message is one unit of a store's protocol that a client has sent.
type message struct {
	bytes []byte
	// isRequest is false for the parts of a request before its last, and for flow control.
	isRequest bool
}

func (m message) isLogin() bool { return bytes.Contains(m.bytes, []byte(user)) }

// readRedis reads a command.
func readRedis(r *bufio.Reader) (message, error) {
	command, _ := replay.Read(r)
	if command == "" {
		return message{}, io.EOF
	}
	return message{[]byte(command), true}, nil
}

// readPostgres reads a type, a length and a body. A request ends with Query or Sync.
func readPostgres(r *bufio.Reader) (message, error) {
	head, err := r.Peek(5)
	if err != nil {
		return message{}, err
	}
	if head[0] == 0 { // the first messages have no type
		return readSized(r, binary.BigEndian.Uint32(head), false)
	}
	return readSized(r, 1+binary.BigEndian.Uint32(head[1:]), head[0] == 'Q' || head[0] == 'S')
}

// readEtcd reads a frame of HTTP/2. gRPC sends each of our requests in one DATA frame, also on a stream.
func readEtcd(r *bufio.Reader) (message, error) {
	const prefaceSize, headerSize, data = 24, 9, 0
	head, err := r.Peek(headerSize)
	if err != nil {
		return message{}, err
	}
	if string(head[:4]) == "PRI " {
		return readSized(r, prefaceSize, false)
	}
	size := binary.BigEndian.Uint32(head) >> 8
	return readSized(r, headerSize+size, head[3] == data && size > 0)
}

// readZooKeeper reads a length and a packet, or the one four-letter command that we send.
func readZooKeeper(r *bufio.Reader) (message, error) {
	head, err := r.Peek(4)
	if err != nil {
		return message{}, err
	}
	if string(head) == "srvr" {
		return readSized(r, 4, true)
	}
	return readSized(r, 4+binary.BigEndian.Uint32(head), true)
}

func readSized(r io.Reader, size uint32, isRequest bool) (message, error) {
	if size > 1<<20 {
		panic(fmt.Sprintf("a message of %d bytes, so its protocol was misread", size))
	}
	m := message{make([]byte, size), isRequest}
	_, err := io.ReadFull(r, m.bytes)
	return m, err
}
