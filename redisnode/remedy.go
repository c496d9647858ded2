package redisnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"

	"example.com/redlock/redisnode/internal/rediserr"
	"example.com/redlock/redisnode/internal/resp"
)

// remedyError is an error with a known remedy. Other packages recognise it by its Remedy method.
type remedyError struct {
	text   string // replaces the text of err, unless it is empty
	remedy string
	err    error
}

func (e *remedyError) Error() string {
	if e.text != "" {
		return e.text
	}
	return e.err.Error()
}

// Unwrap returns the cause.
func (e *remedyError) Unwrap() error { return e.err }

// Remedy says what to do about the error.
func (e *remedyError) Remedy() string { return e.remedy }

const (
	giveCA = "set tls-ca to the CA that signed the server's certificate; if the service publishes none, " +
		"tls-insecure connects without verifying the server (in a program: Options.TLS)"
	giveCertificate = "set tls-cert and tls-key to a valid client certificate that the server's CA has signed (in a program: Options.TLS)"
	givePassword    = "put user and password into the server's URL, redis://user:password@host:6379, where the user may be empty, and set that in REDLOCK_NODES " +
		"or in the configuration file, not on the command line: other users can read it"
	giveSentinelPassword = "put the sentinels' own password into the URL: ?sentinel_password=, and sentinel_username= if they have users; " +
		"such a user needs +sentinel|get-master-addr-by-name +sentinel|master +sentinel|myid +sentinel|sentinels"
	listSentinels      = "list each sentinel once, and end the URL with the master's name as SENTINEL MASTERS shows it"
	giveMasterPassword = "give the master's own password in the URL of the sentinels: ?password=, and username= if it has users"
	correctPassword    = "correct the user or the password in the server's URL, in REDLOCK_NODES or in the configuration file; in a password, " +
		"write % as %25; if the server has only requirepass, leave out the user: redis://:password@host:6379"
	retryLogin = "the server cannot check logins at the moment, so try again later; if this continues, " +
		"check the user name, the provider's status page, and how many connections your clients open per second"
)

// adviseLogin adds advice to a refused login.
func adviseLogin(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "NOAUTH "):
		// The server's own text is about the protocol.
		return &remedyError{text: "NOAUTH Authentication required", remedy: givePassword, err: err}
	case strings.Contains(text, "WRONGPASS "):
		return &remedyError{remedy: correctPassword, err: err}
	case rediserr.IsThrottled(text):
		return &remedyError{remedy: retryLogin, err: err}
	}
	return err
}

// handshake records how far a TLS handshake came.
type handshake struct {
	wanted bool // the server asked for a certificate of the client
	sent   bool // the client had one
	done   bool // both sides have finished
}

// watch returns a copy of config that records in h whether the server asks for a client certificate.
// config still chooses the certificate.
func (h *handshake) watch(config *tls.Config) *tls.Config {
	choose := config.GetClientCertificate
	if choose == nil {
		choose = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			for i := range config.Certificates {
				if r.SupportsCertificate(&config.Certificates[i]) == nil {
					return &config.Certificates[i], nil
				}
			}
			return new(tls.Certificate), nil
		}
	}
	watched := config.Clone()
	watched.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		chosen, err := choose(r)
		h.wanted = true
		h.sent = chosen != nil && len(chosen.Certificate) > 0
		return chosen, err
	}
	return watched
}

// advise adds an explanation and a remedy, if it knows one, to the error of a failed connection attempt.
func (h handshake) advise(t target, err error) error {
	var (
		record  tls.RecordHeaderError
		unknown x509.UnknownAuthorityError
		name    x509.HostnameError
		invalid x509.CertificateInvalidError
		op      *net.OpError
	)
	isOp := errors.As(err, &op)
	alert := isOp && op.Op == "remote error"
	reset := isOp && !alert && !op.Timeout() && !errors.Is(err, net.ErrClosed)
	closed := reset || errors.Is(err, io.EOF)
	if isOp && op.Op == "dial" {
		return err
	}
	if t.TLS == nil {
		mayWantTLS := closed || errors.Is(err, resp.ErrNotRedis)
		if mayWantTLS && t.Network == "tcp" && t.dial == nil { // a hook may speak TLS itself
			return &remedyError{remedy: "check that the server is running; if it uses TLS on this port, write rediss:// in its URL", err: err}
		}
		return err
	}
	if errors.Is(err, context.Canceled) {
		return err
	}
	rejected := alert || closed
	switch {
	case errors.As(err, &unknown):
		return &remedyError{remedy: giveCA, err: err}
	case errors.As(err, &name):
		return &remedyError{remedy: "write the URL of the server with a host that the certificate is for, or give the server a certificate for this host; " +
			"if a service gives you no choice, as Heroku does, set tls-insecure, which skips verification", err: err}
	case errors.As(err, &invalid):
		return &remedyError{remedy: "renew the server's certificate; if it is valid, check the clock of this machine", err: err}
	case h.wanted && !h.sent && rejected:
		return &remedyError{text: "the server requires a client certificate", remedy: giveCertificate, err: err}
	case h.wanted && alert:
		return &remedyError{text: "the server refuses the client certificate: " + op.Err.Error(), remedy: giveCertificate, err: err}
	case h.done, h.wanted: // the server does speak TLS
		return err
	case errors.As(err, &record), closed, errors.Is(err, context.DeadlineExceeded):
		return &remedyError{text: "no answer to the TLS handshake: does the server speak TLS?",
			remedy: "if the server does not use TLS on this port, write redis:// in its URL, or give its TLS port", err: err}
	}
	return err
}
