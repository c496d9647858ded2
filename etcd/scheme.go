package etcd

import (
	"fmt"
	"regexp"
)

// gRPC keeps only the text of a failed connection, so these patterns match the cause in a connectionError.
var (
	// noHTTP2 matches a connection that was made, but has ended before the server's first frame.
	noHTTP2 = regexp.MustCompile(`^(error reading server preface|initial http2 frame|failed to write|write )`)
	// handshakeHangUp and handshakeGarbage match what a server without TLS does with a handshake.
	handshakeHangUp  = regexp.MustCompile(`^authentication handshake failed: (EOF|read |write )`)
	handshakeGarbage = regexp.MustCompile(`^authentication handshake failed: tls: first record does not look like`)
	// silenceOrAlert matches a server that was silent for too long, or that has refused a client within TLS.
	silenceOrAlert = regexp.MustCompile(`use of closed network connection|timed out|remote error: tls`)
)

// schemeAdvice says how to turn TLS on and off, which differs between a URL and a client.
type schemeAdvice struct{ turnOn, turnOff string }

var (
	adviceForURL    = schemeAdvice{"write etcds:// in the URL", "write etcd:// in the URL"}
	adviceForConfig = schemeAdvice{"set TLS in the clientv3.Config", "remove TLS from the clientv3.Config"}
)

// hintAtScheme adds a hint to the error of a request if the client and the member may disagree about TLS. It returns
// any other error as it is.
func (c *connection) hintAtScheme(err error) error {
	failed, is := asConnectionError(err)
	if !is || c.member.hasAnswered.Load() || silenceOrAlert.MatchString(failed.cause) {
		return err
	}
	switch {
	case c.member.tls == nil && noHTTP2.MatchString(failed.cause):
		failed.cause += fmt.Sprintf(" (if the server uses TLS on this port, %s)", c.cluster.advice.turnOn)
	// A server that hangs up after a part of its handshake does speak TLS.
	case handshakeGarbage.MatchString(failed.cause), handshakeHangUp.MatchString(failed.cause) && c.Received() == 0:
		failed.cause += fmt.Sprintf(" (if the server does not use TLS on this port, %s)", c.cluster.advice.turnOff)
	}
	return failed
}
