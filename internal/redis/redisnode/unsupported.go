package redisnode

import (
	"fmt"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

const useAnotherServer = "use Redis 5 or later, or Valkey, with these commands enabled; docs/redis.md lists the servers and services that work"

// unsupportedError is the error about a server that lacks commands. cause is its own error.
func unsupportedError(commands string, cause error) *protocol.CallError {
	text := fmt.Sprintf("the server does not support %s (%s)", commands, withoutArguments(resp.Error(cause.Error())))
	return &protocol.CallError{Unsupported: true, Err: &remedyError{text: text, remedy: useAnotherServer, err: cause}}
}

// withBestEffortAdvice completes the error about a command that only the checked mode needs.
func withBestEffortAdvice(err error) error {
	failed := callError(err)
	failed.Err = &remedyError{
		text:   err.Error() + "; --best-effort (Options.BestEffort) works without it, but is less safe",
		remedy: "if a rare second holder is acceptable, use best effort; otherwise allow this command, or connect directly to the Redis behind a proxy that lacks it",
		err:    failed.Err,
	}
	return failed
}
