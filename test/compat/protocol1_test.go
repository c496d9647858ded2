//go:build linux

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
)

// protocol1 is the first release, which knows only Redis. Today's command upgrades its nodes, and
// its clients cannot use them after that.
var protocol1 = release{name: "e7702b4", version: v01}

// TestProtocol1Stored opens nodes that are durable and whose counters are ahead of the clock.
// A later protocol may ask for a command to be run first. The message has to name it.
func TestProtocol1Stored(t *testing.T) {
	c := restoreDurable(t, protocol1.path("stored")).client(today(t), "")
	work := []string{"run", "job", "printenv", "REDLOCK_FENCE"}
	says(t, c, exitConfig, "init --reconfigure", work...)
	c.Want(t, 0, "init", "--reconfigure")
	p := c.Start(t, work...)
	t.Parallel() // so late, because the quarantine of 45 s is to pass while the other tests run
	await.True(t, 2*time.Minute, "the quarantine is over", p.Ended)
	p.WantExit(0)
	const largestStored = 2208988800000003
	cliproc.WantGrowth(t, largestStored, cliproc.Token(t, p.Line()))
}

// TestProtocol1Upgrade upgrades the nodes while a released client holds a lease. No other client
// gets the lock before that lease ends, its holder is told, and tokens grow.
// Faults: F77.
func TestProtocol1Upgrade(t *testing.T) {
	t.Parallel()
	old, current := protocol1.command(t), today(t)
	s := startThreeNodes(t)
	old, current = s.client(old, ""), s.client(current, "")
	old.Want(t, 0, "init")
	// Tokens follow the clock unless the counters are ahead of it, as here.
	for _, node := range s.masters {
		do(t, node, "HSET", "redlock:tokens", "floor", fmt.Sprint(time.Now().Add(time.Hour).UnixMicro()))
	}
	for _, args := range [][]string{{"init"}, {"init", "--force"}, {"doctor"}, {"run", "job", "true"}} {
		p := current.Start(t, append([]string{"--quorum", "2"}, args...)...)
		p.WantExit(exitConfig)
		if said := p.Stderr.String(); !strings.Contains(said, "run: redlock init --reconfigure ") || !strings.HasSuffix(said, " --quorum 2\n") {
			t.Errorf("%v does not end with the command that upgrades the nodes", args)
		}
	}
	do(t, s.masters[0], "ACL", "SETUSER", "default", "-hgetall")
	says(t, current, exitNotPermitted, "HGETALL", "doctor")
	do(t, s.masters[0], "ACL", "SETUSER", "default", "+hgetall")

	handles := map[string]string{
		"alone":  old.Want(t, 0, "acquire", "--ttl", "30", "alone"),
		"shared": old.Want(t, 0, "acquire", "--ttl", "30", "--shared", "shared"),
	}
	holder := old.Start(t, "run", "--ttl", "6", "job", "--", "sh", "-c", "echo $REDLOCK_FENCE; echo $$; exec sleep 600")
	token, pid := cliproc.Token(t, holder.Line()), holder.Line()
	current.Want(t, 0, "init", "--reconfigure")
	next := current.Start(t, "run", "job", "--", "sh", "-c", "echo $REDLOCK_FENCE; ! kill -0 "+pid)

	for name, handle := range handles {
		current.Want(t, exitHeld, "run", "-n", name, "true")
		current.Want(t, 0, "release", handle)
		current.Want(t, 0, "run", "-n", name, "true")
	}
	holder.WantExit(exitLost)
	cliproc.WantGrowth(t, token, cliproc.Token(t, next.Line()))
	next.WantExit(0)
	for _, args := range [][]string{{"run", "-n", "job", "true"}, {"init", "--force"}, {"init", "--reconfigure"}} {
		old.Want(t, exitConfig, args...)
	}
	current.Want(t, 0, "doctor")
	for _, node := range s.masters {
		if left := do(t, node, "EXISTS", "redlock:tokens", "redlock:waiting"); left != int64(0) {
			t.Errorf("%d keys of protocol 1 are left", left)
		}
	}
}
