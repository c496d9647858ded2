package main

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/cobra"
)

// breakLine is what break prints with --json.
type breakLine struct {
	Name  string `json:"name"`
	Held  bool   `json:"held"`
	Owner string `json:"owner"`
	Kept  bool   `json:"kept"`
}

func (a *app) breakCommand() *cobra.Command {
	var now bool
	cmd := &cobra.Command{
		Use:   "break [flags] NAME",
		Short: "Take a lock away from its holder",
		Long: `Takes the lock NAME away from its holder: it cannot be renewed any more. The holder
learns of it in time and stops. The lock is free then, or when its time is over.
A --min-hold ends at once, and so does the period of --every. The slots of --slots are
locks of their own: NAME#0, NAME#1 and so on.

With --now the lock is free at once, but the holder may still be at work for a while.
Use it only if you know that the holder is dead. On PostgreSQL it also ends the session
of a transaction that keeps the lock, or fails and names that session.`,
		Args: exactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.breakLock(ctx, lk, args[0], now)
			})
		},
	}
	cmd.Flags().BoolVar(&now, "now", false, "free the lock at once: the holder may still be at work")
	return cmd
}

func (a *app) breakLock(ctx context.Context, lk *redlock.Locker, name string, now bool) error {
	st, err := a.inspector(lk).Lock(ctx, name)
	if err != nil {
		return err
	}
	if st.Held || hasRemains(st) {
		if err := lk.Break(ctx, name, &redlock.BreakOptions{Now: now}); err != nil {
			return err
		}
	}
	if st.Held && !st.Kept && now {
		a.log.Warn("the lock is free, but a holder that still runs may go on for a while", "name", name)
	}
	if a.console.JSON {
		line := breakLine{Name: name, Held: st.Held}
		if st.Held {
			line.Owner = st.Owner
			line.Kept = st.Kept
		}
		return a.emit(line)
	}
	_, err = fmt.Fprintf(a.out, "%s: %s\n", ui.Escape(name), breakText(st, now))
	return err
}

// hasRemains reports whether any node has a holder. A key on too few nodes is no lock, but it may be
// in the way.
func hasRemains(st inspect.Lock) bool {
	return slices.ContainsFunc(st.Votes, func(v redlock.Vote) bool { return v.Holder != "" })
}

// breakText says what break has done to a name that was in the state st.
func breakText(st inspect.Lock, now bool) string {
	switch {
	case st.Held && st.Kept:
		return "freed, was " + ui.KeptText(st.Owner, ui.FromNow(st.Remaining))
	case st.Held:
		text := "broken"
		if st.Owner != "" || st.Readers > 0 {
			text += ", was held by " + ui.HolderName(fmt.Sprintf("%q", st.Owner), st.Readers)
		}
		if now {
			return text
		}
		if st.Pinned {
			return text + "; an open transaction keeps it, which --now ends"
		}
		return text + "; free when its TTL is over, at the latest"
	case hasRemains(st):
		return "free, remains on some nodes broken"
	case st.Unknown():
		return "nothing to break, but not known to be free: " + st.UnsureText()
	}
	return "free, nothing to break"
}
