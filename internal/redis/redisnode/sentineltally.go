package redisnode

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
)

// markDuplicates returns the answers in the votes, with an error for each additional address of the same
// sentinel. It sorts them to keep the error text stable, because a client logs each new text.
func markDuplicates(votes []vote) []protocol.Naming {
	votes = slices.SortedFunc(slices.Values(votes), func(a, b vote) int { return cmp.Compare(a.Sentinel, b.Sentinel) })
	voted := make(map[string]bool)
	var namings []protocol.Naming
	for _, v := range votes {
		if v.Err == nil && voted[v.voter()] {
			v.Master = ""
			v.Err = errListedTwice
		}
		voted[v.voter()] = voted[v.voter()] || v.Err == nil
		namings = append(namings, v.Naming)
	}
	return namings
}

// mostNamed returns the master that most sentinels name, and how many do.
func mostNamed(namings []protocol.Naming) (master masterTerm, count int) {
	counts := make(map[masterTerm]int)
	for _, n := range namings {
		if n.Err != nil {
			continue
		}
		named := masterTerm{n.Master, n.Term}
		counts[named]++
		if counts[named] > count {
			master = named
			count = counts[named]
		}
	}
	return master, count
}

// noMajority says why there is no master. It is an outage, unless waiting cannot help.
func (s *sentinels) noMajority(namings []protocol.Naming) error {
	var denied, wrong int
	var remedy string
	ifWrong, ifDenied := listSentinels, giveSentinelPassword
	for _, n := range namings {
		known, hasRemedy := errors.AsType[*remedyError](n.Err)
		switch {
		case n.Err == errUnknownMaster:
			wrong++
			ifWrong = nameMaster
		case n.Err == errNoSentinel, n.Err == errListedTwice, n.Err == errNoID:
			wrong++
		case hasRemedy && rediserr.LacksPermission(n.Err.Error()):
			denied++
			ifDenied = known.remedy
		case errors.Is(n.Err, errLoginRefused), n.Err != nil && rediserr.IsDenied(n.Err.Error()):
			denied++
		case hasRemedy:
			remedy = known.remedy
		}
	}
	text := fmt.Sprintf("no majority of the %d sentinels names a master %s (%s)", len(namings), s.target.Master, summarize(namings))
	spare := len(namings) - client.Majority(len(namings))
	switch {
	case wrong > spare:
		failure := wrongModeError("sentinel", text)
		failure.Err = &remedyError{remedy: ifWrong, err: failure.Err}
		return failure
	case denied > spare:
		return &protocol.CallError{Denied: true, Err: &remedyError{remedy: ifDenied, err: errors.New(text)}}
	case remedy != "":
		return &protocol.CallError{Err: &remedyError{remedy: remedy, err: errors.New(text)}}
	}
	return &protocol.CallError{Err: errors.New(text)}
}

// summarize gives each answer once, with the sentinels that gave it.
func summarize(namings []protocol.Naming) string {
	var answers nodetext.Groups
	for _, n := range namings {
		answers.Add(n.Sentinel, answerText(n))
	}
	said := lists.Map(answers, func(a nodetext.Group) string {
		if len(a.Nodes) == len(namings) && len(namings) > 1 {
			return "each of them: " + a.Text
		}
		return a.Names(len(namings)) + ": " + a.Text
	})
	return strings.Join(said, "; ")
}

// answerText describes one sentinel's answer. All timeouts get the same text, because it is a race whether the context
// or the connection reports one. A lookup that times out is not the sentinel's fault, and keeps its own text.
func answerText(n protocol.Naming) string {
	netErr, isNetErr := errors.AsType[net.Error](n.Err)
	_, isLookup := errors.AsType[*net.DNSError](n.Err)
	switch {
	case n.Err == nil:
		return "names " + n.Master
	case isNetErr && netErr.Timeout() && !isLookup:
		return "no answer in time"
	}
	return strings.TrimPrefix(nodetext.WithoutOwnAddress(n.Sentinel, n.Err.Error(), n.Err), ErrNotSent.Error()+": ")
}

// minSentinels is the smallest deployment in which a partition can cut a sentinel off from a majority.
const minSentinels = 3

// sentinelTally counts all sentinels, for the master that a majority of the listed ones names.
type sentinelTally struct {
	// known is how many sentinels there are by the listed ones' count, and agreeing how many name the master.
	known, agreeing int
	// reachable is how many sentinels a listed sentinel hears from, including itself. It is 0 if none reports peers.
	reachable int
	// addresses counts the addresses of the URL's hosts, and agreeingAddresses those that reported the master.
	addresses, agreeingAddresses int
	// mostAlive is the largest number of sentinels that the client has seen running at one time.
	mostAlive int
	// peersHiddenFrom is as in a vote of a listed sentinel.
	peersHiddenFrom string
}

func tallyOf(votes []vote, master masterTerm) (t sentinelTally) {
	voters := make(map[string]bool)
	for _, v := range votes {
		if !v.names(master) {
			continue
		}
		listed := !v.from.discovered
		if listed || v.id != "" { // without its id it may be a listed one again
			voters[v.voter()] = true
		}
		if listed || v.isAlias {
			t.agreeingAddresses++
		}
		if listed {
			t.known = max(t.known, v.Others+1)
			t.peersHiddenFrom = cmp.Or(t.peersHiddenFrom, v.peersHiddenFrom)
		}
		reachable := 1
		for _, peer := range v.peers {
			if peer.reachable {
				reachable++
			}
			t.reachable = max(t.reachable, reachable)
		}
	}
	t.agreeing = len(voters)
	return t
}

// total is how many sentinels there are. One that restarts without its state while it is cut off
// believes that it is alone, but the client may remember others, or find their addresses silent.
func (t sentinelTally) total() int {
	if max(t.mostAlive, t.agreeing+t.addresses-t.agreeingAddresses) >= minSentinels {
		return max(t.known, minSentinels)
	}
	return t.known
}

func (t sentinelTally) isMajority() bool { return t.agreeing >= client.Majority(t.total()) }

// alive is how many sentinels to remember as running. A round ends at a majority, so it seldom hears the third of three.
func (t sentinelTally) alive() int {
	if t.agreeing > 1 {
		return max(t.reachable, t.agreeing, min(t.known, minSentinels))
	}
	return t.reachable
}

// forgetSentinels is followed by the master's name. A sentinel that was reset needs time to find its peers and the replicas again.
const forgetSentinels = "only if the other sentinels are permanently gone, and never during a partition, reset the remaining " +
	"sentinels, 30 s apart; in redis-cli on each, run: SENTINEL RESET "

// refusal is the error for a tally without a majority. A firewall and sentinels that are gone for good look like a
// partition, so only the operator can tell which it is.
func (t sentinelTally) refusal(master string) string {
	const listAll = "list all sentinels in the URL, at addresses that this client can reach"
	remedy := "start the others or let this client reach them; " + forgetSentinels + master
	switch {
	case t.known < t.total():
		remedy = "only if the other sentinels are permanently gone, remove them from DNS and restart this client"
	case t.reachable == 0 && t.peersHiddenFrom != "":
		remedy = listAll + ", or " + protocol.Grant("sentinel", t.peersHiddenFrom, peersRule)
	case t.reachable == 0, t.reachable > t.agreeing:
		remedy = listAll
	}
	return fmt.Sprintf("no majority of the %d sentinels names a master %s: this client has heard that from only %d of them; %s",
		t.total(), master, t.agreeing, remedy)
}
