// Package replay makes a real Redis answer as a hosted service or another server does. It imposes the
// restrictions that their documentation, their source or their users report, with their own error texts.
package replay

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/test/internal/fixture"
)

// Handler answers a command in the wire format. An empty reply closes the connection.
type Handler func(command []string) string

// Rule is one restriction. It answers a command itself, or passes it on.
type Rule func(command []string, next Handler) string

// Start puts a proxy with the rules before a server for the time of the test, and returns its address.
func Start(t testing.TB, server string, rules ...Rule) string {
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	// A test that fails may leave a client open. t.Context would end before the clean-ups that need the proxy.
	ctx, hangUp := context.WithCancel(context.Background())
	t.Cleanup(hangUp)
	l := fixture.Listen(t)
	serving.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { _ = client.Close() })
			serving.Go(func() { serve(client, server, rules) })
		}
	})
	return l.Addr().String()
}

func serve(client net.Conn, address string, rules []Rule) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	requests, replies := bufio.NewReader(client), bufio.NewReader(server)
	handle := func(command []string) string {
		request := fmt.Sprintf("*%d\r\n", len(command))
		for _, word := range command {
			request += bulk(word)
		}
		_, _ = io.WriteString(server, request) // the read fails too
		reply, _ := Read(replies)
		return reply
	}
	handle = chain(rules, handle)
	for {
		_, command := Read(requests)
		if len(command) == 0 {
			return
		}
		reply := handle(command)
		if _, err := io.WriteString(client, reply); err != nil || reply == "" {
			return
		}
		if command[0] == "SUBSCRIBE" && reply[0] == '*' {
			go io.Copy(client, replies)
			_, _ = io.Copy(server, requests)
			return
		}
	}
}

// chain returns a Handler that passes a command through the rules to handle.
func chain(rules []Rule, handle Handler) Handler {
	for _, rule := range slices.Backward(rules) {
		next := handle
		handle = func(command []string) string { return rule(command, next) }
	}
	return handle
}

// Read returns one RESP value as it was sent, and the strings in it. After an error both are empty.
func Read(r *bufio.Reader) (raw string, texts []string) {
	raw, err := r.ReadString('\n')
	if err != nil {
		return "", nil
	}
	size, _ := strconv.Atoi(strings.TrimSpace(raw[1:]))
	switch {
	case raw[0] == '$' && size >= 0:
		body := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(r, body); err != nil {
			return "", nil
		}
		return raw + string(body), []string{string(body[:size])}
	case raw[0] == '*':
		for range size {
			entry, inner := Read(r)
			if entry == "" {
				return "", nil
			}
			raw += entry
			texts = append(texts, inner...)
		}
	}
	return raw, texts
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func refusal(text string) string { return "-" + text + "\r\n" }
