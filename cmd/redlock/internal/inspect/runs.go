package inspect

import (
	"context"
	"slices"

	"example.com/redlock"
	"example.com/redlock/internal/shared/periodic"
)

// WithOutcome returns l with Outcome set.
func (in Inspector) WithOutcome(ctx context.Context, l Lock) (Lock, error) {
	if !mayBeReserved(l.Status) {
		return l, nil
	}
	mark, err := in.Locker.Inspect(ctx, periodic.MarkName(l.Name))
	l.Outcome = periodic.OutcomeOf(l.Status, mark)
	return l, err
}

func mayBeReserved(st redlock.Status) bool { return st.Kept && len(st.Name) <= periodic.MaxName }

// List is Locker.List without the marks of scheduled runs, which appear as Lock.Outcome instead. The locks
// have not been judged.
func (in Inspector) List(ctx context.Context, pattern string) (locks []Lock, err error) {
	found, err := in.Locker.List(ctx, pattern)
	marks := found
	if pattern != "" && err == nil && slices.ContainsFunc(found, mayBeReserved) {
		marks, err = in.Locker.List(ctx, periodic.MarkName(pattern))
	}
	markOf := make(map[string]redlock.Status)
	for _, st := range marks {
		markOf[st.Name] = st
	}
	for _, st := range slices.DeleteFunc(found, periodic.IsMark) {
		l := Lock{Status: st, Outcome: periodic.OutcomeOf(st, markOf[periodic.MarkName(st.Name)])}
		if err != nil && st.Kept && l.Outcome == periodic.NoFailure { // its mark may be missing
			l.Outcome = periodic.Unknown
		}
		locks = append(locks, l)
	}
	return locks, err
}

// Unfinished reports whether a scheduled run has reserved the lock, and has failed or was killed.
func (l Lock) Unfinished() bool { return l.Outcome == periodic.Failed }

// OutcomeText describes l.Outcome in a few words, and in a sentence.
func (l Lock) OutcomeText() (note, sentence string) {
	switch l.Outcome {
	case periodic.Failed:
		return "run did not finish", "this period's run did not finish: it has failed, was killed or could not record its success"
	case periodic.Pending:
		return "run has not finished yet", "this period's run has given up its lease, but has not finished yet"
	case periodic.Unknown:
		return "outcome not known", "too few nodes can tell whether this period's run has finished"
	}
	return "no failure recorded", "no failure is recorded: if this is a scheduled job, this period's run has succeeded"
}
