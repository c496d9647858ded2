// Package cmdline writes every redlock command that a message suggests. People paste such a command into a shell that
// may lack the settings of the call that failed, and without them it would act on other locks or store other settings.
//
// A suggestion reads "run: redlock …", and ends its message, so that it is clear what to paste. Its condition and its
// cost come before it.
package cmdline

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/shared/option"
)

// Setting is a flag without its dashes, or an environment variable. Value is not quoted, and has no password.
type Setting struct{ Name, Value string }

// Writer writes commands with the settings of one client. The zero value has the default settings.
type Writer struct {
	// Namespace is the client's namespace, or empty. Commands name it only if Flags do.
	Namespace string
	// Flags follow the subcommand.
	Flags []Setting
	// Variables precede the command. They are for settings that have no flag.
	Variables []Setting
	// Proviso says how to supply a password that was left out, as in "with the same REDLOCK_NODES". It may be empty.
	Proviso string
}

// Source is implemented by the command's log handler. The command knows settings that the library does not, such as
// the configuration file, and the logger is the one option that reaches every part of both engines.
type Source interface{ Commands() Writer }

// For returns the Writer of a client with this logger, which may be nil. Unless the logger is the command's, that
// is own.
func For(logger *slog.Logger, own Writer) Writer {
	if logger != nil {
		if source, ok := logger.Handler().(Source); ok {
			return source.Commands()
		}
	}
	return own
}

// InNamespace returns w for another namespace.
func (w Writer) InNamespace(namespace string) Writer {
	w.Namespace = namespace
	_, given := w.flag("namespace")
	return w.WithIf(given || w.HasOwnNamespace(), "namespace", namespace)
}

// HasOwnNamespace reports whether the namespace is not the default one.
func (w Writer) HasOwnNamespace() bool {
	return w.Namespace != "" && w.Namespace != option.DefaultNamespace
}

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

// Checked returns w for the checked mode. It turns best effort off instead of leaving the flag out, because a variable
// or the configuration file may turn it on too.
func (w Writer) Checked() Writer {
	_, given := w.flag("best-effort")
	return w.WithIf(given, "best-effort", strconv.FormatBool(false))
}

func (w Writer) flag(name string) (index int, found bool) {
	index = slices.IndexFunc(w.Flags, func(f Setting) bool { return f.Name == name })
	return index, index >= 0
}

// Doctor suggests redlock doctor.
func (w Writer) Doctor() string { return w.run("doctor") }

// List suggests redlock list.
func (w Writer) List() string { return w.run("list") }

// Init suggests redlock init with its own flags, such as "--force". In best-effort mode, init would do nothing.
func (w Writer) Init(flags ...string) string { return w.Checked().run("init", flags...) }

// Break suggests breaking a lock.
func (w Writer) Break(name string) string {
	if strings.HasPrefix(name, "-") {
		return w.run("break") + " -- " + ShellWord(name)
	}
	return w.run("break") + " " + ShellWord(name)
}

// BreakNow suggests deleting a lock at once.
func (w Writer) BreakNow(name string) string {
	return w.run("break", "--now") + " -- " + ShellWord(name)
}

func (w Writer) run(subcommand string, own ...string) string {
	words := []string{strings.TrimSpace("run "+w.Proviso) + ":"}
	for _, v := range w.Variables {
		words = append(words, Assignment(v.Name, v.Value))
	}
	words = append(append(words, "redlock", subcommand), own...)
	for _, f := range w.Flags {
		words = append(words, flagWords(f))
	}
	return strings.Join(words, " ")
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
