package postgres

import (
	"crypto/tls"
	"net"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/tlshost"
)

// requireTLS makes c use the TLS configuration secure for every host, and removes its plaintext fallbacks.
// c keeps its client certificate unless secure has one.
func requireTLS(c *pgconn.Config, secure *tls.Config) error {
	if !forbidPlaintext(c) {
		return lockerr.BadOption("TLS is configured, but the URL asks for a connection without it")
	}
	for _, f := range attemptsOf(c) {
		own := tlshost.For(net.JoinHostPort(f.Host, ""), secure)
		if c.SSLNegotiation == "direct" {
			// The server then insists on the name of its protocol, and a proxy may route by the caller's.
			own.NextProtos = slices.Concat(own.NextProtos, f.TLSConfig.NextProtos)
		}
		if !hasCertificate(own) {
			own.Certificates = nil // pgx takes an empty list for a certificate
		}
		*f.TLSConfig = *own.Clone() // pgx finds the client certificate by this pointer
	}
	return nil
}

func hasCertificate(c *tls.Config) bool {
	return len(c.Certificates) > 0 || c.GetClientCertificate != nil
}

// retryWithoutCertificate follows each TLS attempt of c with one that lacks the client certificate from libpq's
// settings, because a server rejects an expired certificate even if it needs none. It does so in two cases:
//
//   - c allows plain text, and would otherwise fall back to it.
//   - The caller's own TLS settings have no certificate, so a forgotten one in ~/.postgresql must not stop the program.
//
// In all other cases, a rejected certificate fails the login, as it does in psql.
func retryWithoutCertificate(c *pgconn.Config, secure *tls.Config) {
	mayUsePlaintext := slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	if !mayUsePlaintext && (secure == nil || hasCertificate(secure)) {
		return
	}
	var attempts []*pgconn.FallbackConfig
	for _, f := range attemptsOf(c) {
		attempts = append(attempts, f)
		if f.TLSConfig != nil { // pgx has no certificate for a new pointer
			attempts = append(attempts, &pgconn.FallbackConfig{Host: f.Host, Port: f.Port, TLSConfig: f.TLSConfig.Clone()})
		}
	}
	c.Fallbacks = attempts[1:]
}

// forbidPlaintext removes the plaintext fallbacks of c. It returns false if the first attempt is in plaintext.
func forbidPlaintext(c *pgconn.Config) bool {
	c.Fallbacks = slices.DeleteFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	return c.TLSConfig != nil
}

// attemptsOf lists the hosts and TLS settings that c tries, in their order.
func attemptsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}
