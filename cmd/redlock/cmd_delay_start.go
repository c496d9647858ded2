package main

import (
	"cmp"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"github.com/spf13/cobra"
)

func (a *app) delayStartCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delay-start [flags] [--] SERVER [ARG...]",
		Short: "Start a server once no lock can be left from before it went down",
		Long: `Waits until every lock that SERVER may have granted before it went down is over.
Then it becomes SERVER: the same process, without a shell.

You need this only for clients in other languages that do not notice a restart. A
server that has lost its memory would grant them at once what somebody still holds.
The Redis documentation calls it a delayed restart ("Distributed Locks with Redis").

The wait is somewhat more than the longest TTL, as the documentation asks:

  max-ttl x (1 + drift-rate) + drift-floor     30s x 1.01 + 2ms = 30.302s

--max-ttl must cover the TTL of every client. drift-rate, from the configuration
file, allows for a holder whose clock runs slower than this machine's. The wait uses
the monotonic clock. If that stops while the machine is suspended, the wait is longer.
No nodes need to be configured.

The first start waits, too. An empty directory is no proof that nothing was granted:
a server that has lost everything also finds one.

Exit code: the server's; 128+N if signal N ended the wait; 127 if there is no such
SERVER, and 126 if it cannot be run. Both are found out before the wait.`,
		Example: `  # /etc/systemd/system/redis-server.service.d/delay.conf
  [Service]
  ExecStart=
  ExecStart=redlock delay-start --max-ttl 30s -- /usr/bin/redis-server /etc/redis.conf`,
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

// delay is how long a server is held back, and the TTL that this follows from.
type delay struct{ maxTTL, wait time.Duration }

// startDelay returns the delay for a node of c. The defaults and limits are those
// of redlock.Options.
//
// A lease was granted before the server went down, so it is over once MaxTTL has
// passed on its holder's clock. By the meaning of DriftRate our clock shows at
// most MaxTTL * (1 + DriftRate) then. A holder that takes the drift off its
// validity itself, as it should, is done sooner; not every client does. The
// floor is for the milliseconds in which Redis counts.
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

// delayStart waits, and then replaces this process by the server. Our parent so has the server itself
// under the process id that it knows. delayStart returns only if the server was not started.
func (a *app) delayStart(d delay, argv []string) error {
	if !supervise.Available {
		// Where a process cannot become the server, our parent would watch and stop the wrong one.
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
	signal.Stop(caught) // from here on a signal ends us as it ends others
	select {
	case sig := <-caught: // one that came just before, and would be lost
		return exit.Signaled(sig.(syscall.Signal))
	default:
	}
	a.log.Info("starting", "server", path)
	a.console.FlushWithin(time.Second) // Exec ends the goroutine that writes
	return supervise.Exec(path, argv, a.env)
}
