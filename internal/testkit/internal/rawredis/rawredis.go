// Package rawredis is a Redis client for the tests of the test tools, which compare replies byte by byte. It keeps a
// client library out of the root module, and therefore out of every user's build list.
package rawredis

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

// Client is one connection.
type Client struct {
	net.Conn
	replies *bufio.Reader
}

// Dial connects to a server by TCP.
func Dial(addr string) (*Client, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &Client{conn, bufio.NewReader(conn)}, nil
}

// Encode returns a command as a client sends it.
func Encode(command ...string) string {
	request := fmt.Appendf(nil, "*%d\r\n", len(command))
	for _, word := range command {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	return string(request)
}

// Do sends a command, and returns the reply as the server wrote it, in RESP2.
func (c *Client) Do(command ...string) (string, error) {
	if _, err := io.WriteString(c, Encode(command...)); err != nil {
		return "", err
	}
	var reply strings.Builder
	for missing := 1; missing > 0; missing-- {
		line, err := c.replies.ReadString('\n')
		if err != nil {
			return "", err
		}
		reply.WriteString(line)
		size, err := strconv.Atoi(strings.TrimSpace(line[1:]))
		switch {
		case err != nil || size < 0: // a status, an error or nil
		case line[0] == '*':
			missing += size
		case line[0] == '$':
			if _, err := io.CopyN(&reply, c.replies, int64(size+len("\r\n"))); err != nil {
				return "", err
			}
		}
	}
	return reply.String(), nil
}
