package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// failedAttempt is one attempt of a failed login. pgx makes two at each address with sslmode=prefer or allow, and a
// server that accepts only one kind refuses the other, whatever else is wrong.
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
		others := a.others(attempts)
		overruled := a.isRefused() && slices.ContainsFunc(others, func(other failedAttempt) bool { return !other.isRefused() })
		if a.answer == nil || overruled {
			continue
		}
		cause = a.answer
		for _, other := range others {
			if a.isRefused() || !other.isRefused() {
				cause = fmt.Errorf("%w; another attempt: %s", cause, other.reason())
			}
		}
		return a.answer, cause
	}
	return nil, nil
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

// isRefused reports whether the server may have refused the attempt only for how it was secured.
func (a failedAttempt) isRefused() bool {
	if a.answer == nil {
		return false
	}
	code := a.answer.SQLState()
	return code == invalidAuthorization || code == bouncerError && bouncerRefusesConnection.MatchString(a.answer.Error())
}

func (a failedAttempt) reason() string {
	if a.answer != nil {
		return a.answer.Error()
	}
	_, reason := splitFailure(a.err.Error())
	return reason
}
