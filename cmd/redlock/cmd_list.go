package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/nodetext"
)

const listHelp = `List all locks, or the locks whose names match PATTERN, with their holders. SINCE is the
approximate time of acquisition, which on Redis is estimated from the fencing token.
REMAINING is the time until the lock expires unless it is renewed. With several Redis
servers, NODES counts those that have the lock, and -v names them.

NOTE shows anything unusual:

  kept until ...     only a minimum hold or the period of a scheduled job remains
  run did not finish this period's run of a scheduled job has failed or was killed
  partial            too few nodes have the lease, for example while it is being acquired
  broken             the lease cannot be renewed
  no TTL             the key never expires on some node; advice follows the table
  no lease of ours   another program wrote the key; not listed with --plain-keys

On Redis, list scans all keys of each server, 1,000 at a time.

Quote PATTERN so that the shell does not expand it. It can be up to 1,024 bytes long:

  *                    any number of bytes, including /
  ?                    one byte
  [abc] [a-z] [^a-z]   one byte from a class; a range cannot include bytes above 127
  \*                   a literal *, because a backslash escapes the next byte

An unclosed bracket or a trailing backslash is an error. The exit codes are the same as for
'redlock status'. If too few nodes answer, or a node has a different configuration, list
still prints what it found.`

func (a *app) listCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "list [flags] [PATTERN]",
		SuggestFor: []string{"ls", "locks"},
		Short:      "List locks and their holders",
		Long:       listHelp,
		Example: `  redlock list
  redlock list 'deploy/*'`,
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
	found, err := a.inspector(lk).List(ctx, pattern)
	interrupted := err != nil && ctx.Err() != nil
	if interrupted || errors.Is(err, redlock.ErrBadOption) {
		return err
	}
	nodes, nodesErr := a.inspector(lk).CheckedNodes(ctx)
	err = cmp.Or(nodesErr, err)
	if err != nil && len(found) == 0 {
		return err // an empty table would suggest that there are no locks
	}
	if err := cmp.Or(a.printList(found, len(nodes) > 1), err); err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Err != nil {
			a.console.NodeLogger().Warn(nodetext.LogNoVote, "node", n.Node, "reason", ui.FaultText(n.Err))
			if a.words.OneServer() && a.wantsAdvice() {
				a.lastAdvice = a.advisor().ForOneServer("list", n.Err)
			}
		}
	}
	return nil
}

// nodesColumn is the index of the column NODES, which would always read 1/1 with one server or another store.
const nodesColumn = 5

func (a *app) printList(found []inspect.Lock, severalNodes bool) error {
	if a.console.JSON {
		for _, st := range found {
			if err := ui.WriteJSON(a.out, statusOf(st)); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	printRow := func(columns []string) {
		if !severalNodes {
			columns = slices.Delete(columns, nodesColumn, nodesColumn+1)
		}
		fmt.Fprintln(w, strings.Join(columns, "\t")) // Flush has the error
	}
	printRow([]string{"NAME", "OWNER", "TOKEN", "SINCE", "REMAINING", "NODES", "NOTE"})
	var votes strings.Builder
	for _, st := range found {
		printRow(listRow(st, a.opened.Store()))
		if a.console.Verbose {
			fmt.Fprintf(&votes, "\n%s:\n%s", ui.Printable(st.Name), a.votesText("  ", st.Votes))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(a.out, votes.String()+a.keysWithoutTTLText(found))
	return err
}

// listRow returns one row of the table. A dash stands for a value that is missing or not known.
func listRow(st inspect.Lock, kind store.Kind) []string {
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
		ui.Printable(st.Name), owner, token, since, inspect.RemainingText(st.Status),
		fmt.Sprintf("%d/%d", inspect.LargestShare(st.Votes), len(st.Votes)),
		inspect.Notes(st, kind, ui.KeptUntil(ui.FromNow(st.Remaining))),
	}
	for i, text := range columns {
		columns[i] = cmp.Or(text, "-")
	}
	return columns
}

// keysWithoutTTLText says what to do about keys that never expire.
func (a *app) keysWithoutTTLText(found []inspect.Lock) string {
	var text strings.Builder
	for _, st := range found {
		if !st.NoTTL {
			continue
		}
		if text.Len() == 0 {
			text.WriteString("\nThese locks have no TTL:\n")
		}
		var at []string
		for _, v := range st.Votes {
			if v.Remaining < 0 {
				at = append(at, v.Node)
			}
		}
		fmt.Fprintf(&text, "  %s (on %s): %s\n", ui.Printable(st.Name), ui.Escape(strings.Join(at, ", ")), a.advisor().ForKeyWithoutTTL(st.Status))
	}
	return text.String()
}
