package redisnode

import (
	"crypto/tls"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// unverified says why the certificate of c's server is not verified, if that is so.
func (c *reconn) unverified() protocol.Unverified {
	switch {
	case redisurl.VerifiesNothing(c.target.TLS):
		return protocol.UnverifiedBySetting
	case c.target.TLS == nil && c.lacksVerifiedChain():
		return protocol.UnverifiedByDialer
	}
	return 0
}

// lacksVerifiedChain reports whether the newest connection uses TLS with InsecureSkipVerify. When
// Options.Dial sets up TLS, as go-redis's dialer does, only the connection can show this.
func (c *reconn) lacksVerifiedChain() bool {
	p := c.lastPipe()
	if p == nil {
		return false
	}
	secure, ok := p.conn.Conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok && len(secure.ConnectionState().VerifiedChains) == 0
}
