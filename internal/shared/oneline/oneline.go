// Package oneline keeps the text of an error to one short line. Errors of errors.Join have a line
// each, and a log would take them for messages of their own.
package oneline

import (
	"errors"
	"strings"
)

// Join is errors.Join with a text of one line.
func Join(errs ...error) error {
	err := errors.Join(errs...)
	if err == nil {
		return nil
	}
	return &joined{err.(interface{ Unwrap() []error }).Unwrap()}
}

type joined struct{ errs []error }

// prefix begins the errors of the library, and is said once.
const prefix = "redlock: "

func (j *joined) Error() string {
	var texts []string
	for _, err := range j.errs {
		for line := range strings.Lines(err.Error()) { // of a user's own errors.Join
			text := strings.TrimSpace(line)
			if len(texts) > 0 && strings.HasPrefix(texts[0], prefix) {
				text = strings.TrimPrefix(text, prefix)
			}
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}

func (j *joined) Unwrap() []error { return j.errs }
