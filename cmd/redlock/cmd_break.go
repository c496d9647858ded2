package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/cmdline"
)

// breakLine is what break prints with --json.
type breakLine struct {
	Name  string `json:"name"`
	Held  bool   `json:"held"`
	Owner string `json:"owner"`
	Kept  bool   `json:"kept"`
	// Slots are the slots in use of a semaphore with the same name, which were not broken.
	Slots []slotLine `json:"slots,omitempty"`
}

const breakHelp = `Take the lock NAME away from its holder by preventing further renewals. The holder notices
in time and stops. The lock becomes free when the holder has stopped, or when its TTL
expires. A minimum hold (--min-hold) ends immediately, as does the period of --schedule or
--every.

Use --now only if you know that the holder is dead. It frees the lock immediately, so a
holder that is still running can overlap with the next one. On PostgreSQL, --now also ends
the session of a transaction that is keeping the lock, or fails and names that session.

NAME is an exact name, not a pattern. Breaking a free lock succeeds with exit code 0. If
'redlock run --slots' uses NAME, break lists the occupied slots but does not break them. To
break a slot, use its own name, such as NAME#2. The exit code is 78 if a server has a
different configuration.

If Redis has just lost the lock in a restart or a flush, its holder may still reclaim it. break
then exits with 69, and says when to repeat it.`

func (a *app) breakCommand() *cobra.Command {
	var now bool
	cmd := &cobra.Command{
		Use:   "break [flags] NAME",
		Short: "Take a lock away from its holder",
		Long:  breakHelp,
		Example: `  redlock break deploy
  redlock break 'import#2'`,
		Args: exactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.breakLock(ctx, lk, args[0], now)
			})
		},
	}
	cmd.Flags().BoolVar(&now, "now", false, "free the lock immediately, even though its holder may still be running")
	return cmd
}

func (a *app) breakLock(ctx context.Context, lk *redlock.Locker, name string, now bool) error {
	st, err := a.inspector(lk).Lock(ctx, name)
	if err != nil {
		return err
	}
	if !st.IsFree() || hasLeftoverKeys(st) {
		if err := lk.Break(ctx, name, &redlock.BreakOptions{Now: now}); err != nil {
			return err
		}
	}
	a.explainDoubt(st, false) // not after a failure: a flushed server looks new, but its pause protects a holder
	if st.Held && !st.Kept && now {
		a.log.Warn("the lock is free, but its previous holder may keep running for a while", "name", name)
	}
	sem, slotsKnown := a.findSlots(ctx, lk, st)
	text := fmt.Sprintf("%s: %s\n", ui.Escape(name), breakText(st, now))
	unused := !st.Held && !hasLeftoverKeys(st)
	switch {
	case unused && sem.InUse():
		text = a.unbrokenSlotsText("nothing was broken", sem)
	case unused && !slotsKnown:
		text = ui.Escape(name) + ": no lock to break, but its slots could not be read\n"
	case sem.InUse():
		text += a.unbrokenSlotsText("no slot was broken", sem)
	}
	return a.print(breakLineOf(st, sem), text)
}

func breakLineOf(st inspect.Lock, sem inspect.Semaphore) breakLine {
	line := breakLine{Name: st.Name, Held: st.Held}
	if st.Held {
		line.Owner = st.Owner
		line.Kept = st.Kept
	}
	if sem.InUse() {
		line.Slots = slotLines(sem, slotInUse)
	}
	return line
}

// unbrokenSlotsText lists the slots in use, and how to break one. They are not broken along with their
// name, because "pr#12" may just as well be a plain lock that has nothing to do with "pr".
func (a *app) unbrokenSlotsText(outcome string, sem inspect.Semaphore) string {
	text := a.foundSlotsText(sem, "; "+outcome)
	if i := slices.IndexFunc(sem.Slots, slotInUse); i >= 0 {
		text += fmt.Sprintf("To break a slot, use its own name, such as %s.\n", cmdline.ShellWord(sem.Slots[i].Name))
	}
	return text
}

// hasLeftoverKeys reports whether any node has a holder. Keys on too few nodes do not make a lock, but they can still
// block other clients.
func hasLeftoverKeys(st inspect.Lock) bool {
	return slices.ContainsFunc(st.Votes, func(v redlock.Vote) bool { return v.Holder != "" })
}

// breakText says what break has done to a lock that was in the state st.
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
		return text + "; free at the latest when its TTL expires"
	case hasLeftoverKeys(st):
		return "free, leftover keys were broken"
	case st.Unknown():
		return "nothing to break, but not known to be free: " + st.UnsureText()
	}
	return "free, nothing to break"
}
