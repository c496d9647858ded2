package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// printSettings tells people what doctor is about to check. A setting that comes from an unexpected place selects
// other locks, which no check can notice.
func (a *app) printSettings(c config.Config) error {
	if a.console.JSON {
		return nil
	}
	var text strings.Builder
	show := func(label, value string) {
		fmt.Fprintf(&text, "%-11s%s\n", label+":", ui.Escape(cmp.Or(value, "none")))
	}
	for _, url := range c.Nodes {
		show("address", store.Address(url))
	}
	if mode := c.Mode(); mode != "" {
		show("mode", mode)
	}
	show(c.Scope())
	show("config", a.configFile)
	_, err := io.WriteString(a.out, text.String()+"\n")
	return err
}

// printNodeFindings prints a section for each node, and one for all nodes together.
func (a *app) printNodeFindings(in inspect.Inspector, findings []redlock.Finding) error {
	all := "all nodes"
	if in.Store != store.Redis {
		all = in.Store.String()
	}
	works, fails := in.Summaries(a.words)
	var text, section strings.Builder
	summary := works
	for i, f := range findings {
		switch {
		case isVerdict(f):
			summary = f.Text
		case f.Severity == redlock.SeverityFailure:
			summary = fails
		}
		section.WriteString(a.findingText(f))
		if i == len(findings)-1 || findings[i+1].Node != f.Node {
			fmt.Fprintf(&text, "%s: %s\n%s", ui.Escape(cmp.Or(f.Node, all)), summary, section.String())
			section.Reset()
			summary = works
		}
	}
	_, err := io.WriteString(a.out, text.String())
	return err
}

// printServerFindings prints the findings about the only server in one section. Its heading is the server's state,
// which also says whether locks can be acquired. Failures come first.
func (a *app) printServerFindings(findings []redlock.Finding, verdict error) error {
	if len(findings) == 0 {
		return nil
	}
	var failures, others string
	for _, f := range slices.DeleteFunc(slices.Clone(findings), isVerdict) {
		if inspect.IsModeHint(f) && verdict != nil {
			continue
		}
		if f.Severity != redlock.SeverityFailure {
			others += a.findingText(f)
			continue
		}
		failures += a.failureText(f, verdict)
	}
	server := serverOf(findings, verdict)
	_, err := fmt.Fprintf(a.out, "%s: %s\n%s%s", ui.Escape(server.Node), inspect.ServerState(server), failures, others)
	return err
}

// isVerdict reports whether f is the final check, which says whether locks can be acquired.
func isVerdict(f redlock.Finding) bool { return f.Check == "votes" }

// serverOf returns the state of the only server, as far as package inspect needs it. The first failure decides.
func serverOf(findings []redlock.Finding, verdict error) redlock.NodeState {
	server := redlock.NodeState{Node: findings[0].Node}
	i := slices.IndexFunc(findings, func(f redlock.Finding) bool { return f.Severity == redlock.SeverityFailure })
	if i < 0 {
		return server
	}
	server.Err = findings[i].Err
	switch {
	case findings[i].Check == "reachable":
		server.Standing = redlock.StandingUnreachable
	case lacksInit(findings[i], verdict):
		server.Standing = redlock.StandingNew
	}
	return server
}

// lacksInit reports whether the failure f is that the server was never initialised.
func lacksInit(f redlock.Finding, verdict error) bool {
	return inspect.MayInit(verdict) && errors.Is(f.Err, redlock.ErrQuarantined)
}

// failureText is findingText for a failure of the only server. For a new server it offers both modes, with the
// user's flags.
func (a *app) failureText(f redlock.Finding, verdict error) string {
	if !lacksInit(f, verdict) {
		return a.findingText(f)
	}
	f.Remedy = advice.WhichMode
	text := a.findingText(f)
	for _, line := range a.advisor().Modes(verdict) {
		text += "    " + ui.Escape(line) + "\n"
	}
	return text
}

// findingText returns the lines of a finding. Most checks that passed have none without -v.
func (a *app) findingText(f redlock.Finding) (text string) {
	if !a.console.Verbose {
		f.Text = inspect.FindingText(f)
	}
	if f.Severity != redlock.SeverityOK || f.Check == "slots" || a.console.Verbose {
		text = fmt.Sprintf("  %s, %s: %s\n", f.Severity, a.words.Check(f.Check), ui.Escape(f.Text))
	}
	if f.Remedy != "" {
		text += "    to do: " + ui.Escape(f.Remedy) + "\n"
	}
	return text
}
