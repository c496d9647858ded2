package redisnode

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// ErrNotSent is wrapped by a [Conn] when it is certain that the command was not written.
var ErrNotSent = errors.New("not sent")

func notSent(err error) error {
	if errors.Is(err, ErrNotSent) {
		return err
	}
	if _, replied := errors.AsType[serverError](err); replied {
		return refusedConnection{err}
	}
	return fmt.Errorf("%w: %w", ErrNotSent, err)
}

// refusedConnection is a server's refusal of a new connection. It is an ErrNotSent, as
// the command has to wait for one, but its text is the answer.
type refusedConnection struct{ error }

func (e refusedConnection) Unwrap() error { return e.error }

func (refusedConnection) Is(target error) bool { return target == ErrNotSent }

// The codes with which a server refuses a command, or a script before its
// first write. They are looked for anywhere in the text, because clients wrap
// errors; the blank behind them is part of what servers send.
var (
	deniedCodes  = []string{"NOPERM ", "NOAUTH ", "WRONGPASS ", "DENIED "}
	refusedCodes = []string{
		"NOSCRIPT ", "LOADING ", "READONLY ", "MASTERDOWN ", "MISCONF ", "BUSY ", "NOREPLICAS ", "OOM ",
		"CLUSTERDOWN ", "MOVED ", "ASK ", "TRYAGAIN ", "CROSSSLOT ",
	}
	// A member of a cluster says these to a plain URL, and never to a node that is a slot.
	clusterTexts = []string{"CROSSSLOT ", "SELECT is not allowed in cluster mode"}
	// These deny a command of a script, in Redis up to 7.0 and from 7.2 on.
	deniedTexts  = []string{"can't run this command", "can't access at least one of the keys", "ACL failure in script"}
	unknownTexts = []string{"unknown command", "unsupported command"}
	// These pass by themselves, like refusedCodes: a script in a cluster whose slot is moving or down, a
	// server that is full, and Envoy without its server.
	temporaryTexts = []string{
		"non local key", "cluster is down", "slot is not served", "slot not served", "being migrated", "being trimmed",
		"max number of clients", "ERR Out of memory", "upstream failure", "no upstream host",
	}
)

// callError classifies the error of a call that got no reply.
func callError(err error) *protocol.CallError {
	if known, ok := errors.AsType[*protocol.CallError](err); ok {
		return new(*known)
	}
	text := err.Error()
	e := &protocol.CallError{Err: adviseLogin(shortenError(err)), Denied: isDenied(text)}
	if isUnknown(err) {
		e = unsupportedError("a command that locks need", err)
		e.Denied = true // no retry would help
	}
	if containsAny(text, clusterTexts) {
		e.Mode = "cluster"
	}
	e.Busy = containsAny(text, refusedCodes)
	e.Several = errors.Is(err, errSeveralServers)
	var op *net.OpError
	dial := errors.As(err, &op) && op.Op == "dial"
	e.Sent = !(e.Denied || dial || errors.Is(err, ErrNotSent) || e.Busy)
	return e
}

// concernsServer reports whether the refusal of a plain command fails its whole call. A lack of
// memory or of one right does not: the operations beside it may have worked.
func concernsServer(refusal error) bool {
	if refusal == nil {
		return false
	}
	code, _, _ := strings.Cut(refusal.Error(), " ")
	if code == "OOM" {
		return false
	}
	return code == "NOAUTH" || slices.Contains(refusedCodes, code+" ")
}

// shortenError is firstSentence for an error.
func shortenError(err error) error {
	if text := firstSentence(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}

// firstSentence shortens the refusals in which a server goes on for hundreds of characters: in protected
// mode with ways to open it to everybody, and after a failed snapshot with what that means.
func firstSentence(text string) string {
	for _, rest := range []string{" In this mode connections are only accepted", " Commands that may modify the data set are disabled"} {
		text, _, _ = strings.Cut(text, rest)
	}
	return text
}

// isDenied reports whether a server's text means that the user lacks a right.
func isDenied(text string) bool {
	return containsAny(text, deniedCodes) || containsAny(text, deniedTexts)
}

// isTemporary reports whether a server's error is about its present state, and not about what it can do.
func isTemporary(text string) bool {
	return containsAny(text, refusedCodes) || containsAny(text, temporaryTexts)
}

// isLasting reports whether the server has answered a command with an error that is not known to pass.
func isLasting(err error) bool {
	refusal, refused := err.(serverError)
	return refused && !isTemporary(string(refusal))
}

func isWrongArity(text string) bool {
	return strings.Contains(strings.ToLower(text), "wrong number of arg")
}

func isNoScript(err error) bool { return strings.Contains(err.Error(), "NOSCRIPT") }

func isUnknown(err error) bool { return containsAny(err.Error(), unknownTexts) }

// isRefusal reports whether the server does not let this user, or anybody,
// use a command.
func isRefusal(err error) bool {
	return strings.Contains(err.Error(), "NOPERM ") || isUnknown(err)
}

func containsAny(text string, parts []string) bool {
	for _, part := range parts {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}
