package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// minus returns the letters of names that are not in others.
func minus(names, others string) string {
	return strings.Join(strings.FieldsFunc(names, func(r rune) bool { return strings.ContainsRune(others, r) }), "")
}

// requestOrder returns the nodes in the order in which a reconfiguration sends them requests: first to fence them,
// and then to store the new configuration.
func requestOrder(from, to string) string {
	added := minus(to, from)
	return added + minus(to, added) + minus(from, to) + to
}

// reconfigurePartially runs a change in which each node gets only as many requests as its letter occurs in reached.
func (c *letteredCluster) reconfigurePartially(to, old string, cfg Config, reached string) error {
	limited := func(names string) []Node {
		nodes := c.nodes(names)
		for i, n := range nodes {
			(&failing{left: strings.Count(reached, n.Name())}).wrap(nodes[i : i+1])
		}
		return nodes
	}
	b := c.openNodes(limited(to), cfg)
	defer b.Close(c.t.Context())
	_, err := b.Reconfigure(c.t.Context(), limited(old))
	return err
}

// interruption is a change that stops half-way, after which a node may die.
type interruption struct {
	from, to      string
	reached, dead string
	// named gives each configuration a cluster name. noHistory deletes the history key, which earlier versions do
	// not write.
	named, noHistory bool
}

func (in interruption) config(name string) Config {
	if in.named {
		return shortConfig(name)
	}
	return shortConfig("")
}

func (in interruption) dropHistory(c *letteredCluster) {
	if in.noHistory {
		for _, n := range c.at {
			n.Delete("redlock:history")
		}
	}
}

// Wherever a change stops and whichever node dies then, it can be finished, reversed, or redirected to
// the survivors. Only a soak run plays all cases.
func TestEveryInterruptedChangeIsRecoverableAtScale(t *testing.T) {
	stride, count := scaled(11, 1), 0
	for _, to := range []string{"abcde", "abd", "def", "a"} {
		for _, in := range []interruption{{}, {named: true}, {noHistory: true}} {
			in.from, in.to = "abc", to
			order := requestOrder(in.from, to)
			for steps := 1; steps < len(order); steps++ {
				in.reached = order[:steps]
				for _, in.dead = range append(strings.Split(in.from+minus(to, in.from), ""), "") {
					for _, way := range []string{"finish", "reverse", "survivors"} {
						if count++; count%stride == 0 {
							runOnLetteredCluster(t, fmt.Sprint(way, in), func(c *letteredCluster) { in.play(c, way) })
						}
					}
				}
			}
		}
	}
}

// play causes the interruption, and then recovers by following the advice in the errors.
func (in interruption) play(c *letteredCluster, way string) {
	u := c.use(in.from, in.config("reverse"))
	err := c.reconfigurePartially(in.to, minus(in.from, in.to), in.config("finish"), in.reached)
	if err == nil || !strings.Contains(err.Error(), "To reverse it") {
		c.t.Fatalf("the interrupted Reconfigure returned %v, want an error that explains how to reverse it", err)
	}
	in.dropHistory(c)
	all := in.from + minus(in.to, in.from)
	list := map[string]string{"finish": in.to, "reverse": in.from, "survivors": minus(all, in.dead)}[way]
	if in.dead != "" && strings.Contains(list, in.dead) {
		c.at[in.dead].Restart(false) // an empty server at its address
	} else {
		c.setDown(in.dead, true)
	}
	synctest.Wait() // the holder reconnects, and would otherwise change the node during the run
	b, old := c.open(list, in.config(way)), minus(all, list)
	_, err = b.Reconfigure(c.t.Context(), c.nodes(old))
	if err != nil && strings.Contains(err.Error(), leaveItOut) {
		old = minus(old, in.dead)
		_, err = b.Reconfigure(c.t.Context(), c.nodes(old))
	}
	if err != nil && strings.Contains(err.Error(), nameAnEmptyServer) && in.dead != "" {
		empty := "g"
		if in.noHistory { // without a history, the new nodes can be identified only by their addresses
			empty = in.dead
			c.at[empty].Restart(false)
			c.setDown(empty, false)
			synctest.Wait()
		}
		_, err = b.Reconfigure(c.t.Context(), c.nodes(old+empty))
	}
	if err != nil && !strings.Contains(err.Error(), "nothing to change") {
		c.t.Fatal(err)
	}
	if list == in.from { // the holder may rightly continue on its own nodes
		_ = u.Release(c.t.Context())
		time.Sleep(2 * time.Second)
	}
	c.wantCarriedOver(b, u)
}

// Only node a has the new configuration, e is dead, and the reversal is interrupted as well.
func TestAnInterruptedReversalCanBeFinished(t *testing.T) {
	const order = "abcdabc"
	for _, in := range []interruption{{}, {named: true}, {noHistory: true}} {
		for steps := range len(order) {
			runOnLetteredCluster(t, fmt.Sprint(in, steps), func(c *letteredCluster) {
				u, old := c.use("abc", in.config("one")), "de"
				if in.named {
					old = "d" // a cluster name cannot prove that the dead node was a member
				}
				first := c.reconfigurePartially("abcde", "", in.config("two"), "deabca")
				in.dropHistory(c)
				c.setDown("e", true)
				time.Sleep(2 * time.Second)
				if second := c.reconfigurePartially("abc", old, in.config("one"), order[:steps]); first == nil || second == nil {
					c.t.Fatalf("Reconfigure returned %v and %v, want both calls to be interrupted", first, second)
				}
				b := c.open("abc", in.config("one"))
				c.reconfigure(b, old)
				c.wantCarriedOver(b, u)
			})
		}
	}
}

// The last step has reached a quorum, which grants locks although the command has failed.
func TestAReversalStopsTheNewQuorum(t *testing.T) {
	for _, in := range []interruption{{}, {named: true}} {
		runOnLetteredCluster(t, fmt.Sprint(in), func(c *letteredCluster) {
			u, back := c.use("abc", in.config("one")), c.open("abc", in.config("one"))
			if err := c.reconfigurePartially("def", "abc", in.config("two"), "defabcde"); !errors.Is(err, lockerr.ErrNoQuorum) {
				c.t.Fatalf("got %v, want ErrNoQuorum", err)
			}
			u.holder = c.hold(c.open("def", in.config("two")), "x", 2*time.Second)
			c.wantRefusal(back, c.nodes("d"), lockerr.ErrNoQuorum, "1 of 3 nodes")
			c.setDown("de", true)
			c.wantRefusal(back, c.nodes("def"), lockerr.ErrNoQuorum, leaveItOut)
			c.setDown("de", false)
			c.reconfigure(back, "def")
			c.wantCarriedOver(back, u)
		})
	}
}

const nameAnEmptyServer = "name an empty server instead"

func TestAReversalMustAccountForTheAddedNodes(t *testing.T) {
	for _, in := range []interruption{{}, {named: true}, {noHistory: true}, {named: true, noHistory: true}} {
		runOnLetteredCluster(t, fmt.Sprint(in), func(c *letteredCluster) {
			u, back := c.use("abc", in.config("one")), c.open("abc", in.config("one"))
			c.reconfigure(c.open("d", in.config("two")), "abc")
			in.dropHistory(c)
			time.Sleep(2 * time.Second)
			c.wantRefusal(back, nil, lockerr.ErrNoQuorum, nameAnEmptyServer)
			c.wantRefusal(c.open("e", in.config("three")), c.nodes("abc"), lockerr.ErrNoQuorum, nameAnEmptyServer)
			c.setDown("d", true)
			c.reconfigure(back, "g")
			c.wantCarriedOver(back, u)
		})
	}
	runOnLetteredCluster(t, "under their cluster name", func(c *letteredCluster) {
		c.openAndInit("abc", shortConfig("one"))
		c.reconfigure(c.open("def", shortConfig("two")), "abc")
		c.wantRefusal(c.open("abc", shortConfig("two")), nil, lockerr.ErrNoQuorum, nameAnEmptyServer)
	})
}

// The old nodes have kept their quorum, so no added node can have been configured.
func TestAnEarlyReversalNeedsNoAddedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.openAndInit("abc", shortConfig(""))
		if c.reconfigurePartially("def", "abc", shortConfig(""), "defa") == nil {
			c.t.Fatal("Reconfigure succeeded, want it to be interrupted")
		}
		c.reconfigure(c.open("abc", shortConfig("")), "")
	})
}
