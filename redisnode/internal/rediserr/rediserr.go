// Package rediserr classifies the error replies of Redis and of compatible servers and proxies. It
// tells a missing permission from a missing command, and a temporary state from a permanent one. It
// works on text, because servers have few error codes and a user's client may wrap their errors.
package rediserr

import (
	"slices"
	"strings"

	"example.com/redlock/redisnode/internal/resp"
)

// The codes with which a server refuses a command, or a script before its
// first write. They are looked for anywhere in the text, because clients wrap
// errors; the blank behind them is part of what servers send.
var (
	deniedCodes = []string{"NOPERM ", "NOAUTH ", "WRONGPASS ", "DENIED "}
	busyCodes   = []string{
		"NOSCRIPT ", "LOADING ", "READONLY ", "MASTERDOWN ", "MISCONF ", "BUSY ", "NOREPLICAS ", "OOM ",
		"CLUSTERDOWN ", "MOVED ", "ASK ", "TRYAGAIN ", "CROSSSLOT ",
	}
	// A member of a cluster says these to a plain URL, and never to a node that is a slot.
	clusterTexts = []string{"CROSSSLOT ", "SELECT is not allowed in cluster mode"}
	// These deny a command of a script, in Redis up to 7.0 and from 7.2 on.
	deniedTexts  = []string{"can't run this command", "can't access at least one of the keys", "ACL failure in script"}
	unknownTexts = []string{"unknown command", "unsupported command"}
	// These pass by themselves, like busyCodes: a script in a cluster whose slot is moving or down, a
	// server that is full, and Envoy without its server.
	temporaryTexts = []string{
		"non local key", "cluster is down", "slot is not served", "slot not served", "being migrated", "being trimmed",
		"max number of clients", "ERR Out of memory", "upstream failure", "no upstream host",
	}
)

// IsDenied reports whether a server's text means that the user lacks a right.
func IsDenied(text string) bool {
	return ContainsAny(text, deniedCodes) || ContainsAny(text, deniedTexts)
}

// IsUnknownCommand reports whether the server does not have the command.
func IsUnknownCommand(err error) bool { return ContainsAny(err.Error(), unknownTexts) }

// IsForbidden reports whether the server does not let this user, or anybody,
// use a command.
func IsForbidden(err error) bool {
	return strings.Contains(err.Error(), "NOPERM ") || IsUnknownCommand(err)
}

// IsBusy reports whether a server has refused to run a command in its present state.
func IsBusy(text string) bool { return ContainsAny(text, busyCodes) }

// IsTemporary reports whether a server's error is about its present state, and not about what it can do.
func IsTemporary(text string) bool {
	return IsBusy(text) || ContainsAny(text, temporaryTexts)
}

// IsPermanent reports whether the server has answered a command with an error that is not known to pass.
func IsPermanent(err error) bool {
	refusal, refused := err.(resp.Error)
	return refused && !IsTemporary(string(refusal))
}

// IsFromCluster reports whether a member of a cluster has refused a command that was meant for a standalone server.
func IsFromCluster(text string) bool { return ContainsAny(text, clusterTexts) }

// IsWrongArity reports whether the server has the command, but expects another number of arguments.
func IsWrongArity(text string) bool {
	return strings.Contains(strings.ToLower(text), "wrong number of arg")
}

// IsNoScript reports whether a script is missing from the server's cache.
func IsNoScript(err error) bool { return strings.Contains(err.Error(), "NOSCRIPT") }

// MayHaveRun reports false for the errors that a server returns before a command has changed anything.
func MayHaveRun(err error) bool {
	return !IsDenied(err.Error()) && !IsUnknownCommand(err) && !IsBusy(err.Error())
}

// ConcernsServer reports whether the refusal of a plain command fails its whole call. A lack of
// memory or of one right does not: the operations beside it may have worked.
func ConcernsServer(refusal error) bool {
	if refusal == nil {
		return false
	}
	code, _, _ := strings.Cut(refusal.Error(), " ")
	if code == "OOM" {
		return false
	}
	return code == "NOAUTH" || slices.Contains(busyCodes, code+" ")
}

// Shorten shortens the refusals in which a server goes on for hundreds of characters: in protected
// mode with ways to open it to everybody, and after a failed snapshot with what that means.
func Shorten(text string) string {
	for _, rest := range []string{" In this mode connections are only accepted", " Commands that may modify the data set are disabled"} {
		text, _, _ = strings.Cut(text, rest)
	}
	return text
}

// ContainsAny reports whether the text of an error contains one of parts.
func ContainsAny(text string, parts []string) bool {
	for _, part := range parts {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}
