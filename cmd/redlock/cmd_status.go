package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/nodetext"
	"github.com/spf13/cobra"
)

const statusHelp = `Show who holds the lock NAME and who is waiting for it. The exit code is 0 whether or not
the lock is held. It is 78 if a server has a different configuration, because that server might
report a held lock as free.

To test a lock from a script, use --free, and add -q to suppress the output. Without --free,
'status -q' is not a test: it still prints the status, and exits with 0 for a held lock.
Another client can acquire a free lock at any moment, so use 'redlock run -n' if you want to
run a command only when the lock is free.

If NAME is free but 'redlock run --slots' uses the name, status shows the occupied slots and
their queue. To find them, it reads all 256 possible slots if NAME has no holder or waiter,
which takes 15 to 30 round trips however large the store is. With --slots N it shows exactly
N slots, and --free tests whether any of them is free. Without --slots, --free tests only
the lock NAME.

Without NAME, status shows the state of each server. The exit code is 0 if locks can be
acquired. Otherwise it is 69 (unavailable), 77 (not permitted) or 78 (configuration).`

func (a *app) statusCommand() *cobra.Command {
	var (
		free  bool
		slots int
	)
	cmd := &cobra.Command{
		Use:   "status [flags] [NAME]",
		Short: "Show who holds a lock, or the state of the servers",
		Long:  statusHelp,
		Example: `  redlock status          # the servers
  redlock status deploy   # one lock and its queue
  if redlock status -q --free deploy; then echo "no deployment is running"; fi`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := refuseURLs(args); err != nil {
				return err
			}
			switch {
			case len(args) > 1:
				return exit.Usagef("expected at most one NAME, got %d arguments", len(args))
			case len(args) == 0 && free:
				return exit.Usagef("--free needs a NAME")
			case !cmd.Flags().Changed("slots"):
				return nil
			case len(args) == 0:
				return exit.Usagef("--slots needs a NAME")
			}
			return checkSlotCount(slots)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				switch {
				case len(args) == 0:
					return a.statusOfNodes(ctx, lk)
				case slots > 0:
					return a.statusOfSlots(ctx, lk, args[0], slots, free)
				}
				return a.statusOfLock(ctx, lk, args[0], free)
			})
		},
	}
	cmd.Flags().BoolVar(&free, "free", false, "exit with 0 if NAME is free, 75 if it is held, or 69 if that is not known")
	cmd.Flags().IntVar(&slots, "slots", 0, "show all `N` slots of NAME, including free slots; 1 to 256, as in 'run --slots'")
	return cmd
}

func (a *app) statusOfNodes(ctx context.Context, lk *redlock.Locker) error {
	nodes := lk.Nodes(ctx)
	if err := a.printNodes(nodes); err != nil {
		return err
	}
	return a.inspector(lk).CheckUsable(ctx, nodes)
}

func (a *app) statusOfLock(ctx context.Context, lk *redlock.Locker, name string, free bool) error {
	st, err := a.inspector(lk).Lock(ctx, name)
	if err == nil {
		st, err = a.inspector(lk).WithOutcome(ctx, st)
	}
	if err != nil {
		return err
	}
	a.explainDoubt(st, free)
	return a.showAndCheckFree(ctx, lk, free, st.CheckFree(), func(doubt error) error {
		return a.printLockOrSlots(ctx, lk, st.InDoubt(doubt))
	})
}

// explainDoubt says what to do if the only server cannot tell the state of a lock. It also warns
// if best-effort clients use the nodes, but --best-effort was not given. willFail says that doubt is an error.
func (a *app) explainDoubt(st inspect.Lock, willFail bool) {
	switch inUse := st.BestEffortUse(); {
	case !a.wantsAdvice():
	case a.words.OneServer() && st.Unknown():
		if !willFail { // otherwise the error names the cause
			a.console.ShowLogWithoutQuarantine()
		}
		a.lastAdvice = a.advisor().ForOneServer("status", st.CheckNodes())
	case inUse != nil:
		a.log.Warn(inUse.Error())
	}
}

func (a *app) statusOfSlots(ctx context.Context, lk *redlock.Locker, name string, n int, free bool) error {
	sem, err := a.inspector(lk).Slots(ctx, name, n)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(sem.Slots, inspect.Lock.Unknown); i >= 0 && a.words.OneServer() {
		a.explainDoubt(sem.Slots[i], free)
	}
	return a.showAndCheckFree(ctx, lk, free, sem.CheckFree(), func(doubt error) error {
		for i, slot := range sem.Slots {
			sem.Slots[i] = slot.InDoubt(doubt)
		}
		line := statusOf(inspect.Lock{Status: redlock.Status{Name: name, Held: sem.Full()}})
		summary := fmt.Sprintf("%d of %s taken", sem.Taken(), ui.SlotsText(n))
		return a.print(withSlots(line, sem, everySlot), a.slotsText(summary, sem, everySlot, slotNumber))
	})
}

// showAndCheckFree calls show, and returns notFree if --free is set. With -q as well it shows nothing.
func (a *app) showAndCheckFree(ctx context.Context, lk *redlock.Locker, free bool, notFree error, show func(doubt error) error) error {
	var doubt error
	if notFree == nil {
		doubt = a.inspector(lk).CheckNotPaused(ctx)
	}
	if !free {
		if doubt != nil {
			a.log.Warn(ui.Render(a.console.Commands, doubt.Error(), doubt))
		}
		return show(doubt)
	}
	notFree = cmp.Or(notFree, doubt)
	if a.console.Quiet {
		return notFree
	}
	return cmp.Or(show(doubt), notFree)
}

// printLockOrSlots prints st. If the lock is unused and a semaphore has the same name, it prints the slots in use
// instead.
func (a *app) printLockOrSlots(ctx context.Context, lk *redlock.Locker, st inspect.Lock) error {
	if !st.IsFree() || st.Partial || st.Waiting > 0 {
		return a.printStatus(st)
	}
	sem, _ := a.findSlots(ctx, lk, st)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !sem.InUse():
		return a.printStatus(st)
	}
	return a.print(withSlots(statusOf(st), sem, slotInUse), a.foundSlotsText(sem, ""))
}

// findSlots returns the semaphore with the name of st, and whether it could be read. A failure is only
// a warning, because the answer about the lock still holds.
func (a *app) findSlots(ctx context.Context, lk *redlock.Locker, st inspect.Lock) (sem inspect.Semaphore, known bool) {
	sem, err := a.inspector(lk).FindSlots(ctx, st)
	if err != nil && ctx.Err() == nil {
		a.log.Warn("slots unknown", "name", st.Name, "error", err)
	}
	return sem, err == nil
}

func everySlot(inspect.Lock) bool { return true }

func slotInUse(slot inspect.Lock) bool { return slot.Held || slot.Partial }

func slotNumber(i int) string { return fmt.Sprint("slot ", i) }

// foundSlotsText describes the result of findSlots, which must be in use, and adds suffix to the summary. If the locks may
// be ordinary ones, it gives their own names.
func (a *app) foundSlotsText(sem inspect.Semaphore, suffix string) string {
	if sem.IsEvident() {
		return a.slotsText(ui.SlotsText(sem.Taken())+" taken"+suffix, sem, slotInUse, slotNumber)
	}
	summary := "1 lock is named like a slot"
	if n := len(slotLines(sem, slotInUse)); n > 1 {
		summary = fmt.Sprintf("%d locks are named like slots", n)
	}
	return a.slotsText(summary+suffix, sem, slotInUse, func(i int) string { return ui.Escape(sem.Slots[i].Name) })
}

// slotsText returns lines with a summary, each slot for which shown is true, and who waits.
func (a *app) slotsText(summary string, sem inspect.Semaphore, shown func(inspect.Lock) bool, label func(slot int) string) string {
	text := fmt.Sprintf("%s: %s\n", ui.Escape(sem.Name), summary)
	for i, slot := range sem.Slots {
		if shown(slot) {
			text += fmt.Sprintf("  %s: %s\n", label(i), holderText(slot))
			text += a.votesText("    ", slot.Votes)
		}
	}
	return text + waitersText(sem.Queue, sem.Waiting)
}

func (a *app) printStatus(st inspect.Lock) error {
	text := fmt.Sprintf("%s: %s\n", ui.Escape(st.Name), holderText(st))
	for i, reader := range inspect.ReaderNames(st.Status, strconv.Quote) {
		if i < len(st.ReaderOwners) {
			reader = "reader: " + reader
		}
		text += "  " + reader + "\n"
	}
	if st.Held && st.Kept {
		_, outcome := st.OutcomeText()
		text += "  " + outcome + "\n"
	}
	text += waitersText(st.Line, st.Waiting)
	text += a.votesText("  ", st.Votes)
	return a.print(withWaiters(statusOf(st), st.Line, st.Waiting), text)
}

// waitersText returns one line for each waiter.
func waitersText(first []redlock.Waiter, waiting int) (text string) {
	for i, w := range first {
		text += fmt.Sprintf("  %d. in line: %q", i+1, w.Owner)
		if w.Mode == redlock.Shared {
			text += ", shared"
		}
		if !w.Since.IsZero() {
			text += fmt.Sprintf(", for %v", max(time.Since(w.Since), 0).Round(time.Second))
		}
		text += "\n"
	}
	if more := waiting - len(first); more > 0 {
		text += fmt.Sprintf("  and %d more\n", more)
	}
	return text
}

// holderText describes the holder of a lock.
func holderText(st inspect.Lock) string {
	text := "free"
	who := ui.HolderName(fmt.Sprintf("%q", st.Owner), st.Readers)
	if st.Foreign {
		who = "a client of another kind"
	}
	switch {
	case st.Held && st.Kept:
		return ui.KeptText(st.Owner, ui.FromNow(st.Remaining)) + ui.DisputeSuffix(st.Disputed)
	case st.Held:
		text = "held by " + who
		if st.Token != 0 {
			text += ", token " + st.Token.String()
		}
	case st.Partial && st.Unknown():
		text = fmt.Sprintf("not known: %s has %d of %d nodes, and %d cannot tell", who, inspect.LargestShare(st.Votes), len(st.Votes), st.Unsure)
	case st.Partial:
		text = fmt.Sprintf("free, but %s has %d of %d nodes", who, inspect.LargestShare(st.Votes), len(st.Votes))
	case st.Unknown():
		text = "not known: " + st.UnsureText()
	}
	if st.Remaining > 0 {
		text += fmt.Sprintf(", expires in %v", st.Remaining.Round(time.Millisecond))
		if !st.Broken && !st.Kept && !st.Disputed {
			text += " unless renewed"
		}
	}
	if st.NoTTL {
		text += ", without a TTL"
	}
	if st.Pinned {
		text += ", " + inspect.PinnedText
	} else if st.Broken {
		text += ", broken: it will not be extended"
	}
	return text + ui.DisputeSuffix(st.Disputed)
}

// votesText returns a line with the holder on each node, if -v was given.
func (a *app) votesText(indent string, votes []redlock.Vote) (text string) {
	if !a.console.Verbose {
		return ""
	}
	for _, v := range votes {
		text += indent + ui.Escape(voteText(v)) + "\n"
	}
	return text
}

// voteText describes the holder on one node. The outcome of the vote does not show that: it is "refused" for every
// node that has answered.
func voteText(v redlock.Vote) string {
	switch {
	case v.Outcome != redlock.OutcomeRefused:
		return v.String() // the node has not answered
	case !inspect.IsTaken(v):
		return v.Node + " free"
	case v.Kept:
		return v.Node + " has it, " + ui.KeptText(v.Owner, ui.FromNow(v.Remaining)) + ui.DisputeSuffix(v.Disputed)
	}
	text := v.Node + " has it"
	if v.Owner != "" || v.Readers > 0 {
		text += ", held by " + ui.HolderName(fmt.Sprintf("%q", v.Owner), v.Readers)
	}
	if v.Err != nil {
		text += ", " + v.Err.Error()
	}
	switch {
	case v.Remaining < 0:
		text += ", without a TTL"
	case v.Remaining > 0:
		text += fmt.Sprintf(", expires in %v", v.Remaining.Round(time.Millisecond))
	}
	return text
}

// nodeLine is what status and init print with --json, one for each node.
type nodeLine struct {
	Node     string `json:"node"`
	Standing string `json:"standing"`
	RunID    string `json:"run_id"`
	Version  string `json:"version"`
	LeftMS   int64  `json:"quarantine_ms"`
	Durable  bool   `json:"durable"`
	Error    string `json:"error"`
}

// printNodes prints a line for each node, for status and for init.
func (a *app) printNodes(nodes []redlock.NodeState) error {
	for _, n := range nodes {
		render := func(text string) string { return ui.Render(a.console.Commands, text, n.Err) }
		line := nodeLine{n.Node, n.Standing, n.RunID, n.Version, n.Left.Milliseconds(), n.Durable, render(errorText(n.Err))}
		if err := a.print(line, ui.Escape(render(nodeText(n, nodes)))+"\n"); err != nil {
			return err
		}
	}
	return nil
}

// nodeText describes the state of n, which is one of nodes, in a single line.
func nodeText(n redlock.NodeState, nodes []redlock.NodeState) string {
	text := n.Node + " "
	if n.Durable && n.Standing != redlock.StandingDurable {
		text += "(durable) "
	}
	text += n.Standing // last on the line unless there is a fault, so that scripts can grep for it
	if fault := inspect.Fault(n, nodes); fault != "" {
		text += ": " + fault
	} else if n.Left > 0 { // init has succeeded without this node
		text += ": " + nodetext.For(len(nodes)).Paused(n.Left)
	}
	return text
}
