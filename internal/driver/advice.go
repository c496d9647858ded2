package driver

import (
	"strings"

	"example.com/redlock/internal/shared/cmdline"
)

// complete adds the client's settings to the init with which a text of the store ends. A store is a module of its
// own, so it cannot use package cmdline, and writes the command as if all settings were the defaults.
func (b *Backend) complete(text string) string {
	for _, flags := range [][]string{nil, {"--force"}} {
		if before, ok := strings.CutSuffix(text, cmdline.Writer{}.Init(flags...)); ok {
			return before + b.cfg.commands.Init(flags...)
		}
	}
	return text
}

// completeError is complete for an error, which may be nil.
func (b *Backend) completeError(err error) error {
	if err == nil {
		return nil
	}
	if text := b.complete(err.Error()); text != err.Error() {
		return completedError{err, text}
	}
	return err
}

type completedError struct {
	err  error
	text string
}

func (e completedError) Error() string { return e.text }

func (e completedError) Unwrap() error { return e.err }
