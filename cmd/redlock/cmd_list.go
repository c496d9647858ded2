package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/cobra"
)

func (a *app) listCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "list [flags] [PATTERN]",
		SuggestFor: []string{"ls", "locks"},
		Short:      "Say who holds which locks, since when and for how long",
		Long: `Lists the locks whose names match PATTERN, or all locks. It says who holds each, since
about when, how long it lasts unless it is renewed, and on how many nodes it is. It
also lists keys that are on too few nodes to be a lock, and keys without a TTL, with
what to do about them.

In PATTERN * stands for any number of bytes, ? for one, and [abc], [a-z] and [^a-z] for
one of a class. A backslash takes away the meaning of the next byte. Quote PATTERN, or
the shell replaces it by names of files.`,
		Args: func(_ *cobra.Command, args []string) error {
			if err := refuseURLs(args); err != nil {
				return err
			}
			if len(args) > 1 {
				return exit.Usagef("expected at most one PATTERN, got %d arguments: quote it", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.list(ctx, lk, strings.Join(args, ""))
			})
		},
	}
}

// list prints the locks that were found, even if there may be more: nodes with another configuration
// may keep locks under other keys.
func (a *app) list(ctx context.Context, lk *redlock.Locker, pattern string) error {
	found, err := lk.List(ctx, pattern)
	interrupted := err != nil && ctx.Err() != nil
	if interrupted || errors.Is(err, redlock.ErrBadOption) {
		return err
	}
	if err := a.printList(found); err != nil {
		return err
	}
	if a.opened.Store() != store.Redis {
		return err
	}
	nodes := lk.Nodes(ctx)
	if err := cmp.Or(inspect.CheckMismatch(nodes), inspect.CheckSupported(nodes)); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Err != nil {
			a.log.Warn("node does not vote", "node", n.Node, "reason", ui.FaultText(n.Err))
		}
	}
	return nil
}

func (a *app) printList(found []redlock.Status) error {
	if a.console.JSON {
		for _, st := range found {
			if err := a.emit(statusOf(st)); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tOWNER\tTOKEN\tSINCE\tREMAINING\tNODES\tNOTE") // Flush has the error
	for _, st := range found {
		fmt.Fprintln(w, strings.Join(listRow(st, a.opened.Store()), "\t"))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if a.console.Verbose {
		if err := a.printVotesOfEach(found); err != nil {
			return err
		}
	}
	return a.printEndlessKeys(found)
}

func (a *app) printVotesOfEach(found []redlock.Status) error {
	for _, st := range found {
		if _, err := fmt.Fprintf(a.out, "\n%s:\n", ui.Printable(st.Name)); err != nil {
			return err
		}
		if err := a.printVotes("  ", st.Votes); err != nil {
			return err
		}
	}
	return nil
}

// listRow returns one row of the table. A dash stands for a value that is missing or not known.
func listRow(st redlock.Status, kind store.Kind) []string {
	var token, since string
	owner := ui.HolderName("", st.Readers)
	if st.Owner != "" {
		owner = ui.Printable(st.Owner)
	}
	if st.Token != 0 {
		token = st.Token.String()
	}
	if !st.Since.IsZero() {
		since = st.Since.Format(time.RFC3339)
	}
	columns := []string{
		ui.Printable(st.Name), owner, token, since, inspect.RemainingText(st),
		fmt.Sprintf("%d/%d", inspect.LargestShare(st.Votes), len(st.Votes)),
		inspect.Notes(st, kind, ui.KeptUntil(ui.FromNow(st.Remaining))),
	}
	for i, text := range columns {
		columns[i] = cmp.Or(text, "-")
	}
	return columns
}

// printEndlessKeys says what to do about keys that never expire.
func (a *app) printEndlessKeys(found []redlock.Status) error {
	var text strings.Builder
	for _, st := range found {
		if !st.NoTTL {
			continue
		}
		if text.Len() == 0 {
			text.WriteString("\nThese locks have no TTL. If their holders are no longer running:\n")
		}
		var at []string
		for _, v := range st.Votes {
			if v.Remaining < 0 {
				at = append(at, v.Node)
			}
		}
		fmt.Fprintf(&text, "  %s (on %s)\n", a.advisor().ForEndlessKey(st), ui.Escape(strings.Join(at, ", ")))
	}
	_, err := io.WriteString(a.out, text.String())
	return err
}
