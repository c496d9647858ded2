// Package tlshost binds a TLS configuration to the host that is dialled.
package tlshost

import (
	"crypto/tls"
	"net"
)

// For returns the configuration for a host, which it verifies unless config
// names another. VerifyConnection is told that name also if it is an address: package tls
// would leave it empty, as the server is not sent one.
func For(address string, config *tls.Config) *tls.Config {
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	config = config.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	if verify, name := config.VerifyConnection, config.ServerName; verify != nil {
		config.VerifyConnection = func(s tls.ConnectionState) error {
			s.ServerName = name
			return verify(s)
		}
	}
	return config
}
