package supervise

import (
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"regexp"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// FindCommand returns the path of a command as execvp(3) would find it.
func FindCommand(name string) (string, error) {
	path, err := exec.LookPath(name)
	switch {
	case err == nil, errors.Is(err, exec.ErrDot): // PATH has the current directory: the user's choice
		return path, nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return "", notFoundError(name)
	}
	return "", fmt.Errorf("%w: %w", exit.ErrCannotRun, err)
}

// notFoundError is an exit.ErrNotFound with the name of the command.
type notFoundError string

func (e notFoundError) Error() string { return exit.ErrNotFound.Error() + ": " + ui.Escape(string(e)) }

func (e notFoundError) Unwrap() error { return exit.ErrNotFound }

// needsShell matches a name that only a shell understands: a whole command line, or a builtin.
var needsShell = regexp.MustCompile("[\\s;|&<>()$`=]|^(\\.|alias|cd|eval|exec|exit|export|set|source|trap|ulimit|umask|unset|wait)$")

// Remedy says what to do if the name was meant for a shell.
func (e notFoundError) Remedy() string {
	if !needsShell.MatchString(string(e)) {
		return ""
	}
	return "redlock does not use a shell, so start one yourself, for example: sh -c 'cd /tmp && ls'"
}

// DefaultShell runs scripts that name no interpreter.
const DefaultShell = "/bin/sh"
