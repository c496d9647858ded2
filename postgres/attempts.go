package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// failedAttempt is one attempt of a failed login. With sslmode=prefer or allow, pgx tries each address both with TLS
// and without. A server that accepts only one kind refuses the other, whatever else is wrong.
type failedAttempt struct {
	address string
	err     error
	// answer is the server's error, or nil.
	answer serverError
}

// decisiveError returns the server's error that err comes down to, or nil if there is none. cause is that error
// for a message, together with the other failures at the same address.
func decisiveError(err error) (answer serverError, cause error) {
	attempts := failedAttempts(err)
	if len(attempts) == 0 {
		answer, _ = errors.AsType[serverError](err)
		return answer, answer
	}
	for _, a := range attempts {
		if a.answer != nil && !a.isOverruled(attempts) {
			return a.answer, a.withOthers(a.answer, attempts)
		}
	}
	return nil, nil
}

// isOverruled reports whether a was only refused, and another attempt at its address shows what is really wrong.
func (a failedAttempt) isOverruled(all []failedAttempt) bool {
	return a.isRefused() && slices.ContainsFunc(a.others(all), func(other failedAttempt) bool { return !other.isRefused() })
}

// withOthers adds to cause the other failures at a's address that help to explain it.
func (a failedAttempt) withOthers(cause error, all []failedAttempt) error {
	for _, other := range a.others(all) {
		if a.isRefused() || !other.isRefused() {
			cause = fmt.Errorf("%w; another attempt: %s", cause, other.reason())
		}
	}
	return cause
}

// failedAttempts returns the attempts of all logins in err.
func failedAttempts(err error) (attempts []failedAttempt) {
	add := func(address string, err error) {
		answer, _ := errors.AsType[serverError](err)
		attempts = append(attempts, failedAttempt{address, err, answer})
	}
	switch err := err.(type) {
	case *pgconn.ConnectionError: // from pgx.Connect2
		add(err.Info.Address, err)
	case *pgconn.ConnectError:
		if joined, is := err.Unwrap().(interface{ Unwrap() []error }); is {
			for _, attempt := range joined.Unwrap() {
				address, _, _ := strings.Cut(attempt.Error(), " (") // its type is not exported
				add(address, attempt)
			}
		}
	case interface{ Unwrap() error }:
		return failedAttempts(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			attempts = append(attempts, failedAttempts(part)...)
		}
	}
	return attempts
}

// others returns the attempts at a's address that have failed for another reason. A server without TLS is no
// reason. pgx has only a text for that.
func (a failedAttempt) others(all []failedAttempt) []failedAttempt {
	return slices.DeleteFunc(slices.Clone(all), func(other failedAttempt) bool {
		return other.address != a.address || other.reason() == a.reason() || strings.HasSuffix(other.reason(), "server refused TLS connection")
	})
}

// isRefused reports whether either side may have refused the attempt only for how it was secured.
func (a failedAttempt) isRefused() bool {
	if a.answer == nil {
		return a.withheldPassword()
	}
	// These functions of PostgreSQL report a failed authentication, for example by LDAP, and a user who may not log in.
	if answer, is := a.answer.(*pgconn.PgError); is && (answer.Routine == "auth_failed" || answer.Routine == "InitializeSessionUserId") {
		return false
	}
	code := a.answer.SQLState()
	return code == invalidAuthorization || code == bouncerError && bouncerRefusesConnection.MatchString(a.answer.Error())
}

func (a failedAttempt) withheldPassword() bool { return errors.Is(a.err, errPasswordWithheld) }

// gotAlert reports whether the server has ended the attempt with a TLS alert, as it does for a bad client certificate.
func (a failedAttempt) gotAlert() bool {
	op, is := errors.AsType[*net.OpError](a.err)
	return is && op.Op == "remote error"
}

// reachedServer reports whether the attempt has failed although the network works. pgx has no type for a client
// certificate that it cannot read, so this rules out the network's errors.
func (a failedAttempt) reachedServer() bool {
	if op, is := errors.AsType[*net.OpError](a.err); is {
		// A write fails if the reset that follows an alert has overtaken the client's first message.
		return a.gotAlert() || op.Op == "write" && !op.Timeout()
	}
	return !slices.ContainsFunc([]error{io.EOF, io.ErrUnexpectedEOF, context.Canceled, context.DeadlineExceeded},
		func(silence error) bool { return errors.Is(a.err, silence) })
}

func (a failedAttempt) reason() string {
	if a.answer != nil {
		return a.answer.Error()
	}
	_, reason := splitFailure(a.err.Error())
	return reason
}
