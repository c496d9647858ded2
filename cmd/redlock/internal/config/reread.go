package config

import (
	"errors"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/relogin"
)

// credentialSource returns the configuration file at path as a source. It returns nil unless the nodes come from
// that file.
func (l Loader) credentialSource(path string, given func(flag string) bool) *relogin.Source {
	if path == "" || given("nodes") || environ.Get(l.Env, Variable("nodes")) != "" {
		return nil
	}
	return &relogin.Source{File: path, Read: func() ([]string, error) { return rereadNodes(path, l.trust()) }, Log: l.Log}
}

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
