package resp

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Error is an error reply from the server, verbatim.
type Error string

func (e Error) Error() string { return string(e) }

// wrongServerCodes begin the errors of a server that is not, or no longer, the master for a key.
var wrongServerCodes = []string{"MOVED ", "READONLY ", "CLUSTERDOWN "}

// WrongServer reports whether another server may accept the command.
func (e Error) WrongServer() bool {
	return slices.ContainsFunc(wrongServerCodes, func(code string) bool { return strings.HasPrefix(string(e), code) })
}

// ErrNotRedis means that the peer has sent something other than RESP.
var ErrNotRedis = errors.New("no Redis server answers there")

// notRedisError returns an [ErrNotRedis] that quotes the start of the line.
func notRedisError(kind byte, text []byte) error {
	const shown = 40
	said := append([]byte{kind}, text...)
	return fmt.Errorf("%w: it said %q", ErrNotRedis, said[:min(len(said), shown)])
}

// ErrMalformed means that a reply is valid RESP, but does not fit its command.
var ErrMalformed = errors.New("malformed reply")

// Malformed returns an [ErrMalformed] that quotes the start of text.
func Malformed(text string) error { return fmt.Errorf("%w: %.100q", ErrMalformed, text) }
