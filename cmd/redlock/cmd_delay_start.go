package main

import (
	"cmp"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
)

const delayStartHelp = `Wait until every lock that SERVER may have granted before it went down has expired, then
replace this process with SERVER, without a shell. This needs Unix, but no configured nodes.
In a container, put delay-start before the server in the entry point.

You need delay-start only for clients in other languages that do not detect a restart. A
server that has lost its data would immediately grant them a lock that another client still
holds. The Redis documentation ("Distributed Locks with Redis") calls the remedy a delayed
restart, and asks for a wait slightly longer than the longest TTL:

  max-ttl x (1 + drift-rate) + drift-floor     by default 30s x 1.01 + 2ms = 30.302s

--max-ttl (2s to 24h) must cover the TTL of every client. The drift-rate setting in the
configuration file allows for a holder whose clock runs slower than this machine's. Raise it
if clocks are slewed quickly; chrony, for example, slews by up to 8.3 %.

The old server process must have exited before the wait begins. The wait uses the monotonic
clock, so it takes longer if that clock stops while the machine is suspended. The very first
start also waits, because a new server looks the same as one that has lost its data.

The exit code is the server's, or 128+N if signal N interrupted the wait. SERVER is checked
before the wait: the code is 127 if it does not exist, and 126 if it cannot be run. If redlock
cannot use its configuration, the code is 78 and SERVER does not start. So if /etc/redlock.yaml
belongs to neither root nor the server's user, pass it with --config.`

func (a *app) delayStartCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delay-start [flags] [--] SERVER [ARG...]",
		Short: "Start a Redis server after its earlier locks have expired",
		Long:  delayStartHelp,
		Example: `  # /etc/systemd/system/redis-server.service.d/delay.conf
  [Service]
  ExecStart=
  ExecStart=/usr/local/bin/redlock delay-start --max-ttl 30s -- \
    /usr/bin/redis-server /etc/redis/redis.conf --supervised systemd --daemonize no
  # Debian's unit can execute only the programs that it lists.
  ExecPaths=/usr/local/bin/redlock
  # Needed if the wait approaches systemd's limit of 90 seconds.
  TimeoutStartSec=2min`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 1 {
				return exit.Usagef("expected SERVER")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.configure(cmd.Flags().Changed)
			if err != nil {
				return err
			}
			d, err := startDelay(c)
			if err != nil {
				return err
			}
			return a.delayStart(d, args)
		},
	}
	cmd.Flags().SetInterspersed(false) // what follows SERVER belongs to it
	return cmd
}

// delay is how long to postpone a server's start, and the max-ttl from which that was computed.
type delay struct{ maxTTL, wait time.Duration }

// startDelay returns the delay for a node of c. The defaults and limits are those
// of redlock.Options.
//
// A lease was granted before the server went down, so it is over once MaxTTL has passed on its holder's clock. By the
// definition of DriftRate, at most MaxTTL * (1 + DriftRate) has then passed on our clock. A holder that subtracts the
// drift from its validity stops sooner, but not every client does that. DriftFloor covers Redis's millisecond
// resolution.
func startDelay(c config.Config) (delay, error) {
	const shortest, longest = 2 * time.Second, 24 * time.Hour
	maxTTL := cmp.Or(time.Duration(c.MaxTTL), 30*time.Second)
	rate := cmp.Or(c.DriftRate, 0.01)
	floor := cmp.Or(time.Duration(c.DriftFloor), 2*time.Millisecond)
	switch {
	case maxTTL < shortest || maxTTL > longest:
		return delay{}, exit.Configf("max TTL %v is not between %v and %v", maxTTL, shortest, longest)
	case !(rate >= 0 && rate < 0.5): // also refuses NaN
		return delay{}, exit.Configf("drift rate %v is not between 0 and 0.5", rate)
	}
	return delay{maxTTL, maxTTL + time.Duration(float64(maxTTL)*rate) + floor}, nil
}

// delayStart waits, and then replaces this process with the server, which therefore keeps the process id that our
// parent knows. delayStart returns only if the server was not started.
func (a *app) delayStart(d delay, argv []string) error {
	if a.cannotSupervise {
		// Without exec, our parent would monitor and stop this process instead of the server.
		return unavailable("delay-start")
	}
	path, err := supervise.FindCommand(argv[0])
	if err != nil {
		return err // before the wait
	}
	caught := make(chan os.Signal, 1)
	signals.Notify(caught, signals.Ending...)
	a.log.Warn("delaying", "server", path, "max_ttl", d.maxTTL, "wait", d.wait,
		"because", "leases granted before the server went down may still be valid")
	timer := time.NewTimer(d.wait) // monotonic, whatever happens to the wall clock
	defer timer.Stop()
	select {
	case sig := <-caught:
		return exit.Signaled(sig.(syscall.Signal))
	case <-timer.C:
	}
	signal.Stop(caught) // restore the default handling of signals
	select {
	case sig := <-caught: // a signal that arrived just before Stop would otherwise be lost
		return exit.Signaled(sig.(syscall.Signal))
	default:
	}
	a.log.Info("starting", "server", path)
	a.console.FlushWithin(time.Second) // Exec would discard queued output
	return supervise.Exec(path, argv, a.env)
}
