// Package rediserr classifies the error replies of Redis and of compatible servers and proxies. It
// tells a missing permission from a missing command, and a temporary state from a permanent one. It
// works on text, because servers have few error codes and scripts and proxies may wrap their errors.
package rediserr

import (
	"slices"
	"strings"

	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// The codes with which a server refuses a command, or a script before its first write. They may appear
// anywhere in the text, because scripts and proxies wrap errors. Servers send the trailing space too.
var (
	deniedCodes = []string{"NOPERM ", "NOAUTH ", "WRONGPASS ", "DENIED "}
	busyCodes   = []string{
		"NOSCRIPT ", "LOADING ", "READONLY ", "MASTERDOWN ", "MISCONF ", "BUSY ", "NOREPLICAS ", "OOM ",
		"CLUSTERDOWN ", "MOVED ", "ASK ", "TRYAGAIN ", "CROSSSLOT ",
	}
	// A cluster member returns these if its URL lacks +cluster, but never to a node that is a hash slot.
	clusterTexts = []string{"CROSSSLOT ", "SELECT is not allowed in cluster mode"}
	// These deny a command of a script, in Redis up to 7.0 and from 7.2 on.
	deniedTexts  = []string{"can't run this command", "can't access at least one of the keys", "ACL failure in script"}
	unknownTexts = []string{"unknown command", "unsupported command"}
	// These errors are temporary, like busyCodes. They come from a script whose slot is moving or down, from
	// a server that is full, and from Envoy or twemproxy when their server is down.
	temporaryTexts = []string{
		"non local key", "cluster is down", "slot is not served", "slot not served", "being migrated", "being trimmed",
		"max number of clients", "ERR Out of memory", "upstream failure", "no upstream host",
		"ERR Connection ", "ERR Broken pipe", "ERR No route to host",
	}
	// A hosted server answers AUTH with these while its IAM service is down or over its rate limit.
	throttledTexts = []string{
		"IAM Authentication service is not available", "Exceeded limit of IAM Authentication requests", // ElastiCache
		"ERR service is not available",           // ElastiCache with a public endpoint, also if it is overloaded
		"(ERR_IAM_EXHAUSTED)", "(ERR_IAM_OTHER)", // Memorystore
	}
)

// IsDenied reports whether the user is not logged in or lacks a permission.
func IsDenied(text string) bool {
	return containsAny(text, deniedCodes) || containsAny(text, deniedTexts)
}

// LacksPermission reports whether the user is logged in, but its ACL rules forbid a command.
func LacksPermission(text string) bool { return strings.Contains(text, "NOPERM ") }

// IsUnknownCommand reports whether the server does not have the command.
func IsUnknownCommand(err error) bool { return containsAny(err.Error(), unknownTexts) }

// IsUnknownOption reports whether the server has the command, but not one of its options.
func IsUnknownOption(text string) bool { return strings.Contains(text, "syntax error") }

// IsCommandUnavailable reports whether a command is denied to this user, or is not available at all.
func IsCommandUnavailable(err error) bool {
	return LacksPermission(err.Error()) || IsUnknownCommand(err)
}

// IsBusy reports whether a server has refused to run a command in its present state, for example
// because it is loading, lacks the script, or does not serve the keys' slot.
func IsBusy(text string) bool { return containsAny(text, busyCodes) }

// IsThrottled reports whether a server cannot check credentials for now, whether they are right or wrong.
func IsThrottled(text string) bool { return containsAny(text, throttledTexts) }

// IsTemporary reports whether a server's error is about its present state, and not about what it can do.
func IsTemporary(text string) bool {
	return IsBusy(text) || IsThrottled(text) || containsAny(text, temporaryTexts)
}

// IsPermanent reports whether err is an error reply that is not known to be temporary.
func IsPermanent(err error) bool {
	refusal, refused := err.(resp.Error)
	return refused && !IsTemporary(string(refusal))
}

// IsFromCluster reports whether a member of a cluster has refused a command that was meant for a standalone server.
func IsFromCluster(text string) bool { return containsAny(text, clusterTexts) }

// IsSharded reports whether the reply to a command with keys in two slots comes from a cluster.
// CLUSTERDOWN comes first if the slot of the first key has no master.
func IsSharded(text string) bool { return containsAny(text, []string{"CROSSSLOT ", "CLUSTERDOWN "}) }

// EndsConnection reports whether a server closes the connection after this error. It does so in
// protected mode, at its client limit and, without a login, at the first long command.
func EndsConnection(text string) bool {
	return containsAny(text, []string{"DENIED ", "NOAUTH ", "ERR max number of clients "})
}

// RejectsLogin reports whether an error of AUTH or SELECT is about the credentials or the database.
// Servers word these errors differently, but all name their subject. A proxy whose server is down does not.
func RejectsLogin(command, text string) bool {
	return containsAny(strings.ToLower(text), subjects[command])
}

var subjects = map[string][]string{
	"AUTH":   {"auth", "pass", "user", "argument", "syntax"},
	"SELECT": {"select", "db", "database"},
}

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

// ConcernsServer reports whether the refusal of a plain command fails its whole call. A lack of memory
// or of one permission does not, because the call's other operations may have worked.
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

// Shorten cuts three errors down to their first sentence, because the rest is long or harmful: how to turn protected
// mode off, the details of a failed snapshot, and the advice to shut a busy server down without saving.
func Shorten(text string) string {
	for _, rest := range []string{" In this mode connections are only accepted", " Commands that may modify the data set are disabled", " You can only call "} {
		text, _, _ = strings.Cut(text, rest)
	}
	return strings.TrimSuffix(text, "\r\n") // before Redis 7, errors in scripts can end with it
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
