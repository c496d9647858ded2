package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// denied reports whether the server has refused because the user lacks a permission.
func denied(err error) bool {
	var c *protocol.CallError
	return errors.As(err, &c) && c.Denied && !c.Unsupported
}

// checkReachable checks that the node answers, and soon enough for its vote to count.
func checkReachable(f *facts, n *nodeFacts) backend.Finding {
	const lost = "start the server, or check its address, its port, TLS (rediss://) and the network"
	var netErr net.Error
	switch err := n.last.err; {
	case err == nil:
		took := n.took()
		limit := f.VoteTimeout
		v := passed("answers in %v", took.Round(10*time.Microsecond))
		if took > limit {
			v.Text += fmt.Sprintf(", but clients wait for its answer for %v at most", limit)
			v = withSeverity(v, backend.SeverityWarning, "raise the clients' node-timeout, or use a server that is nearer or less busy")
		}
		if n.examErr != nil && !denied(n.examErr) {
			v.Text += fmt.Sprintf("; further checks could not run: %v", n.examErr)
			v = withSeverity(v, backend.SeverityWarning, cmp.Or(v.Remedy, "run doctor again when the server and this machine are less busy"))
		}
		return v
	case n.isWrongKind(), n.exam.Several, n.exam.AlsoReplica:
		return passed("answers")
	case !denied(err) && remedyOf(err, "") != "":
		return failed(err, remedyOf(err, ""))
	case strings.Contains(err.Error(), "CLUSTERDOWN "):
		return failed(err, "wait for the failover; if there is none, bring back the masters that are down")
	case errors.As(err, &netErr) && netErr.Timeout():
		return failed(membership.ErrSilent, lost)
	case n.examErr != nil && !denied(n.examErr):
		return failed(n.examErr, lost)
	case n.hasSeveralServers(), denied(err), len(n.exam.WrongType) > 0:
		return passed("answers") // another check reports what it refuses
	}
	return failed(n.last.err, "read the server's log")
}

// checkLogin checks that the server accepts the credentials.
func checkLogin(_ *facts, n *nodeFacts) backend.Finding {
	switch {
	case denied(n.examErr):
		return failed(membership.NotPermitted(n.examErr), remedyOf(n.examErr, "give the locks a user that may log in, as described in docs/operations.md#the-user"))
	case n.examErr != nil:
		return unknown
	}
	return passed("the server accepts the login")
}

// optionalCommands maps each optional command to the consequence of denying it. A node still votes without these
// commands, provided that it answers hellos. Every lock needs all the other commands.
var optionalCommands = map[string]string{
	"EVAL":        "only EVALSHA is used",
	"EVALSHA":     "each call sends the whole script",
	"SCRIPT LOAD": "each call sends the whole script",
	"SCAN":        "redlock list does not work",
}

// checkPermissions checks that the user may run all commands that clients use.
func checkPermissions(f *facts, n *nodeFacts) backend.Finding {
	switch {
	case n.examErr != nil, n.isWrongKind():
		return unknown
	case len(n.exam.Denied) == 0 && denied(n.last.err):
		return failed(membership.NotPermitted(n.last.err), "add only the permission that the server has refused "+
			"(docs/operations.md#adding-permissions); to see which, in redis-cli, run: ACL LOG")
	case len(n.exam.Denied) == 0:
		return passed("all required commands are permitted")
	}
	v := backend.Finding{Severity: backend.SeverityHint}
	var commands, onKeys, means []string
	for _, d := range n.exam.Denied {
		meaning := optionalCommands[d.Command]
		if d.Command == "SUBSCRIBE" && f.BestEffort {
			meaning = "waiters poll, and are served in no particular order"
		}
		if meaning == "" || denied(n.last.err) {
			v.Severity = backend.SeverityFailure
			v.Err = membership.NotPermitted(errors.New(d.Err))
		} else if !slices.Contains(means, meaning) {
			means = append(means, meaning)
		}
		if d.OnKeys {
			onKeys = append(onKeys, d.Command)
		} else {
			commands = append(commands, d.Command)
		}
	}
	var texts []string
	if len(commands) > 0 {
		texts = append(texts, "not permitted: "+strings.Join(commands, ", "))
	}
	if len(onKeys) > 0 {
		texts = append(texts, "not permitted on the keys and channels of the namespace: "+strings.Join(onKeys, ", "))
	}
	v.Text = strings.Join(append(texts, means...), "; ")
	switch rules := missingRules(f.Keys, n.exam.Denied); {
	case f.Keys.Plain && slices.Contains(rules, f.Keys.KeysRule()): // only the user knows the names
		v.Remedy = "with plain keys, the user also needs a ~ pattern for the names of your locks; " + n.grant(rules...)
	case len(rules) > 0:
		v.Remedy = n.grant(rules...)
	case v.Err != nil:
		v.Remedy = "enable these commands on the server or its proxy"
	default:
		v.Remedy = "nothing, unless you can enable these commands on the server or its proxy"
	}
	return v
}

// missingRules returns the ACL rules that cure the denials. No rule helps if the server lacks a command.
func missingRules(k protocol.Keyspace, denials []protocol.Denial) []string {
	var rules []string
	for _, d := range denials {
		rule := protocol.CommandRule(d.Command)
		if d.OnKeys && (d.Command == "PUBLISH" || d.Command == "SUBSCRIBE") {
			rule = k.ChannelsRule()
		} else if d.OnKeys {
			rule = k.KeysRule()
		}
		if strings.Contains(d.Err, "NOPERM") && !slices.Contains(rules, rule) {
			rules = append(rules, rule)
		}
	}
	return rules
}

// grant returns the advice to add ACL rules to the node's user. It ends with a command, so nothing may follow it.
func (n *nodeFacts) grant(rules ...string) string {
	return protocol.Grant("server", n.exam.User, rules...)
}

// allowConfigGet is like grant, for a node whose settings could not be read.
func (n *nodeFacts) allowConfigGet() string {
	if !n.exam.ConfigDenied {
		return "enable CONFIG GET on the server, if you can"
	}
	return "if the user may see all settings, including the server's passwords, " + n.grant("+config|get")
}
