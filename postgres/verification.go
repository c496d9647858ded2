package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"regexp"
	"sync"

	"github.com/jackc/pgx/v5"
)

// verification is how well a connection has checked the server before it sends a password. Higher is better.
type verification int

const (
	unencrypted verification = iota
	encrypted
	// channelBound notices an impostor, but only after it has seen a proof of the password.
	channelBound
	verifiedCA
	verifiedName
	// local is a socket, whose password never leaves the machine.
	local
)

var errListenLessVerified = errors.New("the URL in listen is less verified than the main one, so it does not inherit the password; " + verifyListen)

// guardInheritedPassword returns the login for direct, which is the URL in listen. It sends no password that direct has
// inherited from a better verified main URL. That costs only the notifications, so it is no reason to refuse locks.
//
// The check is made at each login, because an Authenticator supplies the password only then.
func guardInheritedPassword(login loginFunc, main, direct *pgx.ConnConfig, logger *slog.Logger) loginFunc {
	if hasOwnPassword(direct, main) || !isLessVerified(direct, main) {
		return login
	}
	warn := sync.OnceFunc(func() { logger.Warn("redlock: waiters poll instead of listening", "error", errListenLessVerified) })
	return func(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
		if config.Password != "" {
			warn()
			return nil, errListenLessVerified
		}
		return login(ctx, config)
	}
}

// passwordInURL matches a URL that has a password before its host.
var passwordInURL = regexp.MustCompile(`^[^/]*//[^/@:]*:[^/@]+@`)

// hasOwnPassword reports whether the password of direct is meant for it. A user of its own does not show that, because
// PGPASSWORD, .pgpass, a service or an Authenticator may give both URLs the same password.
func hasOwnPassword(direct, main *pgx.ConnConfig) bool {
	d, err := readDSN(direct.ConnString())
	if err != nil || !d.hasLogin() || direct.Password == "" {
		return false
	}
	return direct.Password != main.Password || d.params["password"] != "" || d.isURL && passwordInURL.MatchString(d.text)
}

// isLessVerified reports whether c could give a password to a server that main would reject.
func isLessVerified(c, main *pgx.ConnConfig) bool {
	got, want := verificationOf(c), verificationOf(main)
	if want == local { // a socket has no settings that c could match
		return false
	}
	// require_auth keeps an unverified server from asking for the password in the clear.
	dropsRequireAuth := main.RequireAuth != "" && c.RequireAuth != main.RequireAuth && got < channelBound
	return got < want || dropsRequireAuth
}

// verificationOf returns the verification of the weakest attempt that c may make.
func verificationOf(c *pgx.ConnConfig) verification {
	weakest := local
	for _, host := range split(c) {
		if isSocket(host) {
			continue
		}
		for _, f := range attemptsOf(&host.Config) {
			weakest = min(weakest, verificationBy(f.TLSConfig))
		}
	}
	if c.ChannelBinding == "require" {
		return max(weakest, channelBound)
	}
	return weakest
}

// verificationBy recognises what pgx makes of each sslmode.
func verificationBy(c *tls.Config) verification {
	switch {
	case c == nil:
		return unencrypted
	case !c.InsecureSkipVerify:
		return verifiedName
	case c.VerifyPeerCertificate == nil && c.VerifyConnection == nil:
		return encrypted
	case c.RootCAs == nil: // with the system's CAs, verify-ca checks the name too
		return verifiedName
	}
	return verifiedCA
}
