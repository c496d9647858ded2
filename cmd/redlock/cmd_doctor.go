package main

import (
	"context"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/cobra"
)

// exitNeedsRepair is doctor's exit code if locks can be acquired, but something should be repaired.
const exitNeedsRepair = 1

// findingLine is what doctor prints with --json, one for each check.
type findingLine struct {
	Node     string `json:"node"`
	Check    string `json:"check"`
	Severity string `json:"severity"`
	Text     string `json:"text"`
	Remedy   string `json:"remedy"`
}

const doctorHelp = `Check every server and suggest a fix for each problem.

On Redis, doctor changes nothing. It takes a second or two, because it reads the clocks
twice. On the other stores it acquires and releases a test lock, unless a PostgreSQL
subscription copies the locks to that server.

Exit codes:

  0            no problems were found, or only hints
  %d            locks can be acquired, but something needs fixing
  69, 77, 78   no lock can be acquired: unavailable, not permitted, or misconfigured`

func (a *app) doctorCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [flags]",
		Short: "Check every server and suggest fixes",
		Long:  fmt.Sprintf(doctorHelp, exitNeedsRepair),
		Example: `  redlock doctor
  redlock doctor -v   # also show the checks that passed`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
				if err := a.printSettings(c); err != nil {
					return err
				}
				findings, err := lk.Doctor(ctx)
				ui.RenderFindings(a.console.Commands, findings)
				findings = withInsecureHint(findings, c)
				printErr := a.printFindings(a.inspector(lk), findings, err)
				if err == nil && printErr != nil {
					return printErr
				}
				return a.doctorResult(findings, err)
			})
		},
	}
}

// withInsecureHint adds the check "tls", which the library has only for Redis.
func withInsecureHint(findings []redlock.Finding, c config.Config) []redlock.Finding {
	if !c.TLSInsecure || c.Store() == store.Redis || len(findings) == 0 {
		return findings
	}
	return append(findings, redlock.Finding{
		Node:     findings[len(findings)-1].Node, // a heading of its own would say "works" even if the store is down
		Check:    "tls",
		Severity: redlock.SeverityHint,
		Text:     "certificates are not verified, so an attacker on the network can pose as the store and forge locks",
		Remedy:   "if the service publishes its CA, use tls-ca instead of tls-insecure",
	})
}

// doctorResult returns doctor's error. Its text is short, because the findings are printed.
func (a *app) doctorResult(findings []redlock.Finding, err error) error {
	needsRepair := false
	for _, f := range findings {
		switch {
		case isVerdict(f) && err != nil && a.words.OneServer():
			return ui.WithShortText(f.Text+": "+inspect.ServerFault(serverOf(findings, err)), err)
		case isVerdict(f) && err != nil:
			return ui.WithShortText("no quorum: "+f.Text, err)
		case f.Severity == redlock.SeverityWarning, f.Severity == redlock.SeverityFailure:
			needsRepair = true
		}
	}
	if err == nil && needsRepair {
		return exit.Error{Code: exitNeedsRepair}
	}
	return err
}

// printFindings prints the findings. verdict is the doctor's error.
func (a *app) printFindings(in inspect.Inspector, findings []redlock.Finding, verdict error) error {
	if a.console.JSON {
		for _, f := range findings {
			if err := ui.WriteJSON(a.out, findingLine{f.Node, f.Check, string(f.Severity), f.Text, f.Remedy}); err != nil {
				return err
			}
		}
		return nil
	}
	if a.words.OneServer() {
		return a.printServerFindings(findings, verdict)
	}
	return a.printNodeFindings(in, findings)
}
