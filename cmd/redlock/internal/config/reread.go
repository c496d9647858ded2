package config

import (
	"cmp"
	"errors"
	"time"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/relogin"
	"example.com/redlock/internal/shared/option"
)

// credentialSource returns the source for c, which was loaded from the file at path. It returns nil unless the nodes
// come from that file.
func (l Loader) credentialSource(c Config, path string, given func(flag string) bool) *relogin.Source {
	if path == "" || given("nodes") || environ.Get(l.Env, Variable("nodes")) != "" {
		return nil
	}
	connectWait := cmp.Or(time.Duration(c.ConnectWait), option.DefaultConnectWait)
	return &relogin.Source{
		File: path,
		Read: func() ([]string, error) { return rereadNodes(path, l.trust()) },
		// The grace ends before a waiter gives up, so that its error has the server's own reason.
		Grace: connectWait - min(connectWait/2, timeToSeeRefusal),
		Log:   l.Log,
	}
}

// timeToSeeRefusal is longer than any store's pause between two logins.
const timeToSeeRefusal = 2 * time.Second

// rereadNodes returns the nodes in the file at path, which must pass the same checks as at the start.
func rereadNodes(path string, writers trust) ([]string, error) {
	text, untrusted, err := readFile(path, writers)
	switch {
	case err != nil:
		return nil, err
	case untrusted != "":
		return nil, errors.New("it is " + untrusted)
	}
	c, err := parseConfig(path, text)
	if err != nil || c.Nodes.Check() != nil {
		return nil, errors.New("it is not a valid configuration") // the details may quote a piece of a password
	}
	return c.Nodes, nil
}
