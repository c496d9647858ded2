package redisnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"

	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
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
	insecureCost    = "tls-insecure skips verification, but lets an attacker on the network read the password and forge locks"
	giveCA          = "set tls-ca (in a program: Options.TLS) to the CA that signed the server's certificate; if the service publishes none, " + insecureCost
	giveCertificate = "set tls-cert and tls-key to a valid client certificate that the server's CA has signed (in a program: Options.TLS)"
	givePassword    = "put user and password into the server's URL, redis://user:password@host:6379, where the user may be empty, and set that in REDLOCK_NODES " +
		"or in the configuration file, not on the command line: other users can read it"
	giveSentinelPassword = "put the sentinels' own password into the URL: ?sentinel_password=, and sentinel_username= if they have users"
	listSentinels        = "list each sentinel once, and no other server"
	reachSentinels       = "check that the other sentinels are running, and that this client can reach them"
	nameMaster           = "end the URL with the name of the master that your other clients use; to see the names, in redis-cli on a sentinel, run: SENTINEL MASTERS"
	giveMasterPassword   = "give the master's own password in the URL of the sentinels: ?password=, and username= if it has users"
	correctPassword      = "correct the user or the password in the server's URL, in REDLOCK_NODES or in the configuration file; in a password, " +
		"write % as %25; if the server has only requirepass, leave out the user: redis://:password@host:6379"
	retryLogin = "the server cannot check logins at the moment, so try again later; if this continues, " +
		"check the user name, the provider's status page, and how many connections your clients open per second"
)

// adviseRefusal adds advice to a refused login, and to the refusals of a server that is running but overloaded.
func adviseRefusal(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "NOAUTH "):
		// The server's own text is about the protocol.
		return &remedyError{text: "NOAUTH Authentication required", remedy: givePassword, err: err}
	case strings.Contains(text, "WRONGPASS "):
		return &remedyError{remedy: correctPassword, err: err}
	case rediserr.IsThrottled(text):
		return &remedyError{remedy: retryLogin, err: err}
	case strings.Contains(text, "BUSY "):
		return &remedyError{remedy: "wait for the script or command that blocks the server to end; if this recurs, find the program that sends it", err: err}
	case strings.Contains(text, "max number of clients"):
		return &remedyError{remedy: "find the program that opens too many connections, or raise the server's maxclients", err: err}
	}
	return err
}

// handshake records how far a TLS handshake got.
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
		if mayWantTLS && t.Network == "tcp" && t.dial == nil { // a custom dialer may speak TLS itself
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
			"if a service gives you no choice, as Heroku does, " + insecureCost, err: err}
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
			remedy: "give the server's TLS port; if it has none and you trust the network, write redis:// in its URL, which sends the password unencrypted", err: err}
	}
	return err
}
