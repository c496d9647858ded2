package postgres

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"example.com/redlock/internal/shared/lockerr"
)

// With sslmode=prefer or allow, whatever answers at the server's address can decline TLS and then ask for the password
// itself. pgx's require_auth would prevent that, but it applies to all attempts of a login, and LDAP, PAM and IAM need
// the plain password over TLS. So loginConn, which lies beneath TLS, refuses to write the message that contains it.

var (
	// errPasswordWithheld ends one attempt. It is not final, because the attempt with TLS may have met an outage.
	errPasswordWithheld = errors.New("the server asks for the plain password without TLS")
	// errPlainPassword is no ErrNotPermitted, because that would make an Authenticator look for other credentials.
	errPlainPassword = fmt.Errorf("%w: %w", lockerr.ErrUnfit, errPasswordWithheld)
)

// allowsPlainPassword reports whether the user has turned TLS off, or has left the choice of methods to require_auth.
func allowsPlainPassword(c *pgx.ConnConfig) bool {
	d, err := readDSN(c.ConnString())
	return c.RequireAuth != "" || err == nil && d.find("sslmode").value == "disable"
}

// plainPasswordMessage returns what pgx writes to a server that asks for the plain password.
func plainPasswordMessage(password string) []byte {
	message, _ := (&pgproto3.PasswordMessage{Password: password}).Encode(nil) // pgx cannot send it either if this fails
	return message
}

// plainPasswordRefusal returns the final error for a login that has failed only because the password was withheld. It
// returns nil for any other error.
func plainPasswordRefusal(err error) error {
	attempts := failedAttempts(err)
	for _, a := range attempts {
		if a.withheldPassword() && !a.isOverruled(attempts) {
			return fmt.Errorf("%w; %s", a.withOthers(fmt.Errorf("%w, at %s", errPlainPassword, a.address), attempts), encryptPassword)
		}
	}
	return nil
}
