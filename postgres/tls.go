package postgres

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// requireTLS makes c use the TLS configuration secure for every host, and removes its plaintext fallbacks.
// hasCertificate says whether c has a client certificate, which it keeps unless secure has its own.
func requireTLS(c *pgconn.Config, secure *tls.Config, hasCertificate bool) error {
	if !forbidPlaintext(c) {
		return backend.BadOption("TLS is configured, but the URL asks for a connection without it")
	}
	keepsCertificate := hasCertificate && secure.Certificates == nil && secure.GetClientCertificate == nil
	var attempts []*pgconn.FallbackConfig
	for _, f := range attemptsOf(c) {
		own := driver.TLSFor(net.JoinHostPort(f.Host, ""), secure)
		if c.SSLNegotiation == "direct" { // the server then insists on the name of its protocol
			own.NextProtos = f.TLSConfig.NextProtos
		}
		*f.TLSConfig = *own.Clone() // pgx finds the client certificate by this pointer
		attempts = append(attempts, f)
		if keepsCertificate {
			// A server rejects an expired certificate even if it needs none, and programs that give us
			// their own TLS settings rely on a forgotten one in ~/.postgresql doing no harm.
			attempts = append(attempts, &pgconn.FallbackConfig{Host: f.Host, Port: f.Port, TLSConfig: own})
		}
	}
	c.Fallbacks = attempts[1:]
	return nil
}

// forbidPlaintext removes the plaintext fallbacks of c. It returns false if the first attempt is in plaintext.
func forbidPlaintext(c *pgconn.Config) bool {
	c.Fallbacks = slices.DeleteFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	return c.TLSConfig != nil
}

// isTLSAlert reports whether the server has ended a connection with a TLS alert.
func isTLSAlert(err error) bool {
	op, is := errors.AsType[*net.OpError](err)
	return is && op.Op == "remote error"
}

// attemptsOf lists the hosts and TLS settings that c tries, in their order.
func attemptsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}
