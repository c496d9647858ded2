package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// timing has the durations that are part of the scenarios, so the scripts sleep for them instead of waiting for a
// condition. All are fractions of the TTL, so that each fault still hits while a shorter lease is held.
type timing struct {
	ttl time.Duration
	// longJob is how long A works. It fits into the TTL, unless request asks for renewal. It then lasts for more than
	// a TTL after the fault.
	longJob time.Duration
	// request is how A asks for the lock.
	request client.Request
	// shortJob is how long B works.
	shortJob time.Duration
	// step is the time from one action of a script to the next.
	step time.Duration
}

// usualTTL is redsync's default. Every lock under test has this TTL, unless its max-ttl is shorter.
const usualTTL = 8 * time.Second

func (l lock) timing() timing {
	ttl := cmp.Or(l.maxTTL, usualTTL)
	step := ttl / 8
	t := timing{ttl: ttl, longJob: 6 * step, request: job, shortJob: 2 * step, step: step}
	if l.renews {
		t.longJob += ttl
		t.request = renewedJob
	}
	return t
}

// restartEvery is longer than a quarantine, as docs/operations.md asks of a rolling restart.
const restartEvery = 50 * time.Second

// duringJob runs story while A holds the lock and works. story must call startB once, which makes B request the
// lock.
func (p *play) duringJob(ctx context.Context, story func(startB func()) error) error {
	lease, err := begin(ctx, p.a, p.request)
	if err != nil {
		return err
	}
	jobEnds := time.Now().Add(p.longJob)
	bCtx, stopB := context.WithCancel(ctx)
	defer stopB()
	var bDone <-chan error
	if err := story(func() { bDone = p.startJob(bCtx, p.b) }); err != nil {
		return err
	}
	if time.Until(jobEnds) < p.step {
		return fmt.Errorf("%w: it took until the end of A's job", errMissed)
	}
	stage.Sleep(ctx, time.Until(jobEnds))
	err = errors.Join(finish(lease), <-bDone)
	stage.Sleep(ctx, time.Until(jobEnds)+p.shortJob+p.step) // keep recording for the whole period that the picture shows
	return err
}

// faultDuringJob is the script of most scenarios. A fault happens while A works, and then B asks for the lock.
func (p *play) faultDuringJob(ctx context.Context, inject func() error) error {
	return p.duringJob(ctx, func(startB func()) error {
		stage.Sleep(ctx, p.step)
		if err := inject(); err != nil {
			return err
		}
		startB()
		return nil
	})
}

// faultWithWaiter is faultDuringJob, but B is already waiting when the fault happens.
func (p *play) faultWithWaiter(ctx context.Context, inject func() error) error {
	return p.duringJob(ctx, func(startB func()) error {
		startB()
		stage.Sleep(ctx, p.step)
		return inject()
	})
}

func (p *play) flushWithWaiter(ctx context.Context) error {
	return p.faultWithWaiter(ctx, func() error { return p.flush(ctx, p.Nodes[0]) })
}

func (p *play) restartWithWaiter(ctx context.Context) error {
	return p.faultWithWaiter(ctx, func() error { return p.restart(ctx, p.Nodes[0]) })
}

func (p *play) restartWithLateHolder(ctx context.Context) error {
	return p.faultWithWaiter(ctx, func() error {
		return p.restartWithoutA(ctx, func() error {
			stage.Sleep(ctx, 3*p.step)
			return nil
		})
	})
}

// restartWithNewcomer makes B a new process, which cannot know that the node has restarted.
func (p *play) restartWithNewcomer(ctx context.Context) error {
	return p.duringJob(ctx, func(startB func()) error {
		stage.Sleep(ctx, p.step)
		return p.restartWithoutA(ctx, func() error {
			if err := p.b.Restart(); err != nil {
				return err
			}
			startB()
			stage.Sleep(ctx, p.step/2)
			return nil
		})
	})
}

// twoRestarts gives B enough time to run its job after the first restart. The second restart then erases all
// evidence that B held the lock.
func (p *play) twoRestarts(ctx context.Context) error {
	return p.duringJob(ctx, func(startB func()) error {
		stage.Sleep(ctx, p.step/2)
		return p.restartWithoutA(ctx, func() error {
			startB()
			stage.Sleep(ctx, p.shortJob+3*p.step/2)
			defer p.Begin(history.Fault, p.Nodes[0].Name, "restarts again")()
			return fault.RestartEmpty(ctx, p.Nodes[0].Redis)
		})
	})
}

// restartWithoutA restarts the only node, and keeps A disconnected until the function meanwhile returns.
func (p *play) restartWithoutA(ctx context.Context, meanwhile func() error) error {
	node := p.Nodes[0]
	defer p.Begin(history.Fault, p.a.Name, "is cut off")()
	link := faultproxy.Network{p.a.Link(node)}
	if err := errors.Join(link.SetDown(true), p.restart(ctx, node)); err != nil {
		return err
	}
	return errors.Join(meanwhile(), link.SetDown(false))
}

func (p *play) nodeRestarts(ctx context.Context) error {
	return p.faultOnBareMajority(ctx, p.restart)
}

func (p *play) clockJumps(ctx context.Context) error {
	return p.faultOnBareMajority(ctx, p.jumpClock)
}

// clockJumpsWithNewcomer makes B a new process, which has no earlier reading of the only clock.
func (p *play) clockJumpsWithNewcomer(ctx context.Context) error {
	return p.faultDuringJob(ctx, func() error { return errors.Join(p.jumpClock(ctx, p.Nodes[0]), p.b.Restart()) })
}

// clockJumpsFarWithNewcomer is clockJumpsWithNewcomer with a jump that no trace outlasts.
func (p *play) clockJumpsFarWithNewcomer(ctx context.Context) error {
	return p.faultDuringJob(ctx, func() error {
		return errors.Join(p.jumpClockBy(ctx, p.Nodes[0], 48*time.Hour, "two days"), p.b.Restart())
	})
}

// clockJumpsWithTaker also moves B's clock. B runs on another machine than A, or their common uptime would reveal the jump.
func (p *play) clockJumpsWithTaker(ctx context.Context) error {
	return p.faultDuringJob(ctx, func() error {
		if err := p.jumpClockBy(ctx, p.Nodes[0], time.Minute, "a minute"); err != nil {
			return err
		}
		defer p.Begin(history.Fault, p.b.Name, "its clock jumps with the server's")()
		return p.b.RestartWithClockAhead(time.Minute)
	})
}

// faultOnBareMajority lets A acquire the lock on only two of three nodes, and injects the fault into one of those
// two.
func (p *play) faultOnBareMajority(ctx context.Context, inject func(context.Context, *setup.Node) error) error {
	target, unreachable := p.Nodes[1], p.Nodes[2]
	p.Begin(history.Fault, unreachable.Name, "A cannot reach it, but B can") // this fault never ends
	if err := p.a.Link(unreachable).Refuse(true); err != nil {
		return err
	}
	p.a.Link(unreachable).Cut()
	return p.faultDuringJob(ctx, func() error {
		if err := wantLock(ctx, unreachable, false); err != nil {
			return err
		}
		return inject(ctx, target)
	})
}

func (p *play) keyIsEvicted(ctx context.Context) error {
	return p.faultDuringJob(ctx, func() error {
		defer p.Begin(history.Fault, p.Nodes[0].Name, "is full, and evicts the lock")()
		return p.evictLock(ctx, p.Nodes[0])
	})
}

func (p *play) keysAreEvictedAllTheTime(ctx context.Context) error {
	node := p.Nodes[0]
	stop := func() error { return nil }
	err := p.faultDuringJob(ctx, func() error {
		p.Begin(history.Fault, node.Name, "is full, and evicts the lock and other keys") // this fault never ends
		if err := p.evictLock(ctx, node); err != nil {
			return err
		}
		stop = repeat(ctx, func(ctx context.Context) error { return fault.AddCacheEntry(ctx, node.Redis) })
		return nil
	})
	return errors.Join(err, stop())
}

func (p *play) sentinelFailsOver(ctx context.Context) error {
	master, replica := p.Nodes[0], p.Nodes[1]
	return p.failOver(ctx, master, replica, p.Sentinel.CutOff, func(ctx context.Context) (*redisserver.Server, error) {
		return p.Sentinel.Successor(ctx, master.Redis)
	})
}

// clusterFailsOver fails over the shard to which the lock's name hashes.
func (p *play) clusterFailsOver(ctx context.Context) error {
	reply, err := p.Nodes[0].Redis.Do(ctx, "CLUSTER", "KEYSLOT", job.Name)
	if err != nil {
		return err
	}
	slot, _ := reply.(int64)
	master, err := p.Cluster.Master(ctx, int(slot))
	if err != nil {
		return err
	}
	replicas, err := p.Cluster.Replicas(ctx, master)
	if err != nil {
		return err
	}
	return p.failOver(ctx, p.NodeOf(master), p.NodeOf(replicas[0]), p.Cluster.Lag, func(ctx context.Context) (*redisserver.Server, error) {
		return p.Cluster.Master(ctx, int(slot))
	})
}

// failOver calls lag to stop replication, lets A acquire the lock, and kills the master. It then calls successor to
// wait for the new master.
func (p *play) failOver(
	ctx context.Context, master, replica *setup.Node,
	lag func(context.Context, *redisserver.Server) error, successor func(context.Context) (*redisserver.Server, error),
) error {
	endLag := p.Begin(history.Fault, replica.Name, "lags behind")
	if err := lag(ctx, master.Redis); err != nil {
		return err
	}
	return p.faultDuringJob(ctx, func() error {
		if err := cmp.Or(wantLock(ctx, master, true), wantLock(ctx, replica, false)); err != nil {
			return err
		}
		p.Begin(history.Fault, master.Name, "crashes, and stays down")
		if err := master.Kill(); err != nil {
			return err
		}
		waiting, cancel := context.WithTimeout(ctx, p.longJob)
		defer cancel()
		if promoted, err := successor(waiting); promoted != replica.Redis {
			return errors.Join(fmt.Errorf("%w: %s was not promoted", errMissed, replica.Name), err)
		}
		endLag()
		p.Begin(history.Fault, replica.Name, "is promoted, without A's lock")
		// Restart B so that it finds the new master. In a Cluster, go-redis would keep using the dead master for up
		// to a minute.
		return p.b.Restart()
	})
}

// suspendHolder stops A between its last check and its write, until B has had the lock.
func (p *play) suspendHolder(ctx context.Context) error {
	lease, err := begin(ctx, p.a, job)
	if err != nil {
		return err
	}
	stage.Sleep(ctx, p.step)
	if err := lease.Read(); err != nil {
		return err
	}
	endSuspension := p.Begin(history.Fault, p.a.Name, "is suspended after it has checked its lock")
	if err := p.a.Freeze(); err != nil {
		return err
	}
	err = <-p.startJob(ctx, p.b)
	stage.Sleep(ctx, p.step/2)
	endSuspension()
	if err := errors.Join(err, p.a.Thaw(), lease.Write()); err != nil {
		return err
	}
	return release(lease)
}

// majorityIsLate holds back the answers of two nodes to A. They arrive while B is at work.
func (p *play) majorityIsLate(ctx context.Context) error {
	deliver := p.holdAnswers(p.a, p.Nodes[:2])
	aDone := p.startJob(ctx, p.a)
	stage.Sleep(ctx, p.ttl+p.step/2)
	bDone := p.startJob(ctx, p.b)
	stage.Sleep(ctx, p.step)
	return errors.Join(deliver(), <-aDone, <-bDone)
}

func (p *play) fastRollingRestart(ctx context.Context) error {
	return p.faultDuringJob(ctx, func() error { return p.restartAll(ctx, p.step) })
}

func (p *play) slowRollingRestart(ctx context.Context) error {
	defer p.Begin(history.Promised, "", "")()
	lease, err := begin(ctx, p.a, renewedJob)
	if err != nil {
		return err
	}
	bDone := p.startJobWithin(ctx, p.b, 2*restartEvery+waitLimit)
	stage.Sleep(ctx, 3*p.step)
	err = p.restartAll(ctx, restartEvery)
	stage.Sleep(ctx, p.longJob)
	return errors.Join(err, finish(lease), <-bDone)
}

// restartAll restarts the nodes one after the other.
func (p *play) restartAll(ctx context.Context, interval time.Duration) error {
	for i, node := range p.Nodes {
		if i > 0 {
			stage.Sleep(ctx, interval)
		}
		if err := p.restart(ctx, node); err != nil {
			return err
		}
	}
	return nil
}
