package inspect

import (
	"context"
	"slices"

	"example.com/redlock"
	"example.com/redlock/internal/shared/periodic"
)

// WithOutcome returns l with Unfinished set.
func (in Inspector) WithOutcome(ctx context.Context, l Lock) (Lock, error) {
	if !mayBeReserved(l.Status) {
		return l, nil
	}
	mark, err := in.Locker.Inspect(ctx, periodic.MarkName(l.Name))
	l.Unfinished = periodic.Marks(mark, l.Status)
	return l, err
}

func mayBeReserved(st redlock.Status) bool { return st.Kept && len(st.Name) <= periodic.MaxName }

// List is Locker.List without the marks of scheduled runs, which appear as Lock.Unfinished instead. The locks
// have not been judged.
func (in Inspector) List(ctx context.Context, pattern string) (locks []Lock, err error) {
	found, err := in.Locker.List(ctx, pattern)
	marks := found
	if pattern != "" && err == nil && slices.ContainsFunc(found, mayBeReserved) {
		marks, err = in.Locker.List(ctx, periodic.MarkName(pattern))
	}
	markOf := make(map[string]redlock.Status)
	for _, st := range marks {
		if periodic.IsMark(st) && st.Kept { // a list is not atomic, so the mark of a live run may be out of date
			markOf[st.Name] = st
		}
	}
	for _, st := range found {
		if !periodic.IsMark(st) {
			locks = append(locks, Lock{Status: st, Unfinished: periodic.Marks(markOf[periodic.MarkName(st.Name)], st)})
		}
	}
	return locks, err
}

// Outcome says what is known of the command whose minimum hold reserves l, in a few words and in a sentence. A plain
// minimum hold records no result, and looks like a success.
func (l Lock) Outcome() (note, sentence string) {
	if l.Unfinished {
		return "run did not finish", "this period's run did not finish: it has failed or was killed"
	}
	return "run succeeded (if scheduled)", "if this is a scheduled job, this period's run has succeeded"
}
