//go:build linux

package main

import (
	"net"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

// Nothing is sent, and no password is shown. An underscore is a space that the shell has left alone.
func TestKeywordsInTheWrongPlaceAreRefused(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, testaid.Serve(t, func(net.Conn) {}))
	host, port, _ := net.SplitHostPort(proxy.Addr())
	fill := strings.NewReplacer("HOST", "host="+host+" port="+port, "ADDR", proxy.Addr(), "_", " ")
	for line, code := range map[string]int{
		"--nodes HOST password=secret status":            64,
		"run --nodes HOST password=secret job true":      64,
		"status --nodes HOST password=secret":            64,
		"HOST_password='a_secret' status":                64,
		"run --ttl HOST_password=secret job true":        64,
		"--nodes HOST_password=a_secret status":          78,
		"--nodes HOST_user=_password=secret status":      78,
		"--nodes HOST;password=secret status":            78,
		"--nodes redis://ADDR,HOST_password=secret list": 78,
		"--nodes HOST,redis://:secret@ADDR list":         78,
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = fill.Replace(args[i])
		}
		run(t, args...).check(t, code, onEither.lacks("secret"))
	}
	if n := proxy.Stats().Accepted; n != 0 {
		t.Errorf("the server got %d connections, want none", n)
	}
}
