package ui

import (
	"errors"
	"strings"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// brief is an error with a text for people that leaves out what each node said.
type brief struct {
	text string
	err  error
}

func (b brief) Error() string { return b.err.Error() }

func (b brief) Unwrap() error { return b.err }

// FullText is all that err says, on one line.
func FullText(err error) string {
	var parts []string
	for line := range strings.Lines(err.Error()) { // of joined errors, and of YAML
		parts = append(parts, strings.TrimPrefix(strings.TrimSpace(line), "redlock: "))
	}
	return strings.Join(parts, "; ")
}

// BriefText is err for people: each thing once. -v and --json have the rest.
func BriefText(err error) string {
	switch e := err.(type) {
	case brief:
		return e.text
	case exit.Error:
		return BriefText(e.Err)
	case *redlock.QuorumError:
		return briefQuorum(e)
	}
	return unadvised(FullText(err))
}

// unadvised is text without what the advice below it says.
func unadvised(text string) string {
	return strings.Replace(text, "; "+redlock.ErrUndeclared.Error(), "", 1)
}

// mask hides in the text of err the passwords of URLs that were given where
// something else is expected. Answers of nodes hold none, but names and owner labels
// that may look like one.
func mask(err error, text string) string {
	_, asked := errors.AsType[*redlock.QuorumError](err)
	if asked || namesURL(err) {
		return text
	}
	return store.MaskPasswords(text)
}

// namesURL reports whether err may have a URL to paste, which has a word in the place of a password.
func namesURL(err error) bool {
	unfit, ok := errors.AsType[*redlock.UnfitError](err)
	return ok && unfit.Reason == backend.UnfitMode
}

// WithBrief gives err a shorter text, which BriefText returns. The result has the full text and the
// reasons of err.
func WithBrief(text string, err error) error { return brief{text, err} }

// reworded is an error with another text, for people and for programs.
type reworded struct {
	text string
	err  error
}

func (r reworded) Error() string { return r.text }

func (r reworded) Unwrap() error { return r.err }

// Reword gives err another text, for people and for programs. The result has the reasons of err.
func Reword(text string, err error) error { return reworded{text, err} }

// repeatsInput reports whether err may quote an argument or a setting, of any length.
func repeatsInput(err error) bool {
	return errors.Is(err, exit.ErrUsage) || errors.Is(err, exit.ErrConfig) || errors.Is(err, exit.ErrNotFound) || errors.Is(err, exit.ErrCannotRun)
}

// elide cuts the middle out of a long message. Its ends say where the fault is, and which.
func elide(text string) string {
	const end = 400
	runes := []rune(text)
	if len(runes) <= 2*end {
		return text
	}
	return string(runes[:end]) + "…" + string(runes[len(runes)-end:])
}
