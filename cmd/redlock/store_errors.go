package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"example.com/redlock"
)

// reworded is an error with another text, for people and for programs.
type reworded struct {
	text string
	err  error
}

func (r reworded) Error() string { return r.text }

func (r reworded) Unwrap() error { return r.err }

// word returns err in words that fit the store. The library counts it as a quorum of one node.
func (s *store) word(err error) error {
	if b, is := err.(brief); is {
		return brief{b.text, s.word(b.err)}
	}
	q, asked := errors.AsType[*redlock.QuorumError](err)
	if s == nil || !asked {
		return err
	}
	return reworded{strings.Replace(err.Error(), q.Error(), s.say(q), 1), err}
}

func (s *store) say(q *redlock.QuorumError) string {
	if held(q) {
		return briefQuorum(q)
	}
	parts := []string{strings.TrimSpace(q.Op + " " + printable(q.Name))}
	for _, reason := range q.Reasons {
		if reason == redlock.ErrNoQuorum {
			parts = append(parts, s.name+" is unavailable")
		} else {
			parts = append(parts, faultText(reason))
		}
	}
	silence := strings.NewReplacer(context.DeadlineExceeded.Error(), errSilent.Error(), context.Canceled.Error(), errSilent.Error())
	for _, v := range q.Votes {
		if v.Err != nil {
			parts = append(parts, v.Node, silence.Replace(faultText(v.Err)))
		}
	}
	return strings.Join(parts, ": ")
}

// waitError is the error of a wait for name. A place in line that has ended leaves as an outage
// does, because the code of a lost lease says that a command has run and was stopped.
func (s *store) waitError(name string, err error) error {
	if s == nil || !errors.Is(err, redlock.ErrLost) {
		return err
	}
	text := fmt.Sprintf("the wait for %s has ended, and nothing was started: %s has dropped the place in line", printable(name), s.name)
	return brief{text, reworded{text + ": " + fullText(s.word(err)), redlock.ErrNoQuorum}}
}

// usable is an error if no lock could be taken. Only the store knows how many of its members it
// needs, so it is asked about a name.
func (s *store) usable(ctx context.Context, lk *redlock.Locker, members []redlock.NodeState) error {
	if n, err := refusals(members, func(err error) bool { return err != nil }); n == len(members) {
		return reworded{"no lock can be taken on " + s.name, err}
	}
	_, err := lk.Inspect(ctx, "status")
	return err
}
