// Package cmdline writes every redlock command that a message suggests. People paste such a command into a shell that
// may lack the settings of the call that failed, and without them it would act on other locks or store other settings.
//
// A suggestion reads "run: redlock …", and ends its message, so that it is clear what to paste. Its condition and its
// cost come before it.
//
// The library writes a [Suggestion] with the settings that a Locker knows, and passes the value on beside its text: in
// an error, a log attribute or a finding. The command knows more settings, such as the nodes, and writes it again.
package cmdline

import (
	"slices"
	"strconv"
)

// Setting is a flag without its dashes, or an environment variable. Value is not quoted, and has no password.
type Setting struct{ Name, Value string }

// Writer writes commands with the settings of one client. The zero value has the default settings.
type Writer struct {
	// Namespace is the client's namespace, or empty for the default one. Commands name it only if Flags do.
	Namespace string
	// Flags follow the subcommand.
	Flags []Setting
	// Variables precede the command. They are for settings that have no flag.
	Variables []Setting
	// Proviso says how to supply a password that was left out, as in "with the same REDLOCK_NODES". It may be empty.
	Proviso string
}

// InNamespace returns w for another namespace, which is empty for the default one.
func (w Writer) InNamespace(namespace string) Writer {
	w.Namespace = namespace
	return w.WithIf(w.HasOwnNamespace(), "namespace", namespace)
}

// HasOwnNamespace reports whether the namespace is not the default one.
func (w Writer) HasOwnNamespace() bool { return w.Namespace != "" }

// With returns w with a flag, which replaces any other of that name.
func (w Writer) With(name, value string) Writer {
	i, found := w.flag(name)
	w.Flags = slices.Clone(w.Flags)
	if found {
		w.Flags[i].Value = value
	} else {
		w.Flags = append(w.Flags, Setting{name, value})
	}
	return w
}

// WithIf is With if condition holds, and otherwise returns w.
func (w Writer) WithIf(condition bool, name, value string) Writer {
	if condition {
		return w.With(name, value)
	}
	return w
}

func (w Writer) flag(name string) (index int, found bool) {
	index = slices.IndexFunc(w.Flags, func(f Setting) bool { return f.Name == name })
	return index, index >= 0
}

// switches are the flags that take a value only after an equals sign.
var switches = []string{"best-effort", "plain-keys", "tls-insecure"}

func flagWords(f Setting) string {
	switch {
	case !slices.Contains(switches, f.Name):
		return "--" + f.Name + " " + ShellWord(f.Value)
	case f.Value == strconv.FormatBool(true):
		return "--" + f.Name
	}
	return "--" + f.Name + "=" + f.Value
}
