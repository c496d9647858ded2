package admin

import (
	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// checkTLS reports a certificate that is not verified. The finding is only a hint, because some
// services offer no CA, and a warning would make their users' doctor fail forever.
func checkTLS(_ *facts, n *nodeFacts) backend.Finding {
	const risk = "an attacker on the network can pose as the server, read the password and forge locks"
	switch n.exam.Unverified {
	case protocol.UnverifiedBySetting:
		return withSeverity(passed("the certificate is not verified, so %s", risk), backend.SeverityHint,
			"if the service publishes its CA, use tls-ca instead of tls-insecure or the URL's parameter (in a program: RootCAs instead of InsecureSkipVerify)")
	case protocol.UnverifiedByDialer:
		return withSeverity(passed("the dialer uses InsecureSkipVerify: unless it verifies the certificate itself, %s", risk), backend.SeverityHint,
			"if the service publishes its CA, use RootCAs instead of InsecureSkipVerify")
	}
	return unknown
}
