package load

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// statistics are what a Redis server says about itself at one moment. The counts are since its start.
type statistics struct {
	// requests are scripts, and plain commands that begin with SET. A SET within a script counts too.
	requests float64
	// commands are all commands, including those within scripts.
	commands float64
	// replies are the server's writes to its clients. One write answers all requests that were sent together.
	replies float64
	// renewals are calls of PEXPIRE. Without waiters, only a renewal makes one.
	renewals   float64
	cpuSeconds float64
	bytes      float64
	keys       float64
}

func readStatistics(ctx context.Context, url string) (statistics, error) {
	o, err := redis.ParseURL(url)
	if err != nil {
		return statistics{}, err
	}
	c := redis.NewClient(o)
	defer c.Close()
	info, err := c.Info(ctx, "all").Result()
	if err != nil {
		return statistics{}, fmt.Errorf("statistics of a node: %w", err)
	}
	var s statistics
	for prefix, sum := range map[string]*float64{
		"cmdstat_set:calls=":            &s.requests,
		"cmdstat_eval:calls=":           &s.requests,
		"cmdstat_evalsha:calls=":        &s.requests,
		"cmdstat_pexpire:calls=":        &s.renewals,
		"total_commands_processed:":     &s.commands,
		"total_writes_processed:":       &s.replies,
		"used_cpu_sys:":                 &s.cpuSeconds,
		"used_cpu_user:":                &s.cpuSeconds,
		"used_memory:":                  &s.bytes,
		fmt.Sprintf("db%d:keys=", o.DB): &s.keys,
	} {
		n, err := numberAfter(info, prefix)
		if err != nil {
			return statistics{}, fmt.Errorf("statistics of a node: %w", err)
		}
		*sum += n
	}
	return s, nil
}

// numberAfter returns 0 if no line has the prefix, because INFO leaves out unused commands and databases.
func numberAfter(info, prefix string) (float64, error) {
	for line := range strings.Lines(info) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), ",")
			return strconv.ParseFloat(number, 64)
		}
	}
	return 0, nil
}

// readings are the statistics of one node in the course of a run.
type readings struct {
	// blank is from before the workers started, and left from after they ended.
	blank, left statistics
	// before and after enclose the measurement. The leases of Keep are held at both times.
	before, after statistics
}

// ServerCost is what a run has cost one of its nodes. It is zero unless that is a Redis outside a Cluster.
type ServerCost struct {
	RequestsPerCycle, CommandsPerCycle, RepliesPerCycle float64
	// The processor times are all that the server used during the measurement, divided by the count.
	MicrosPerCycle, MicrosPerRenewal float64
	// BytesPerLease is how much the server's memory has grown, divided by the leases of Keep.
	BytesPerLease float64
	// KeysLeft is how many of the run's keys remain after it.
	KeysLeft float64
}

func (r readings) cost(cycles int64, leases int) ServerCost {
	cpuMicros := (r.after.cpuSeconds - r.before.cpuSeconds) * 1e6
	return ServerCost{
		RequestsPerCycle: per(r.after.requests-r.before.requests, float64(cycles)),
		CommandsPerCycle: per(r.after.commands-r.before.commands, float64(cycles)),
		RepliesPerCycle:  per(r.after.replies-r.before.replies, float64(cycles)),
		MicrosPerCycle:   per(cpuMicros, float64(cycles)),
		MicrosPerRenewal: per(cpuMicros, r.after.renewals-r.before.renewals),
		BytesPerLease:    per(r.after.bytes-r.blank.bytes, float64(leases)),
		KeysLeft:         r.left.keys - r.blank.keys,
	}
}

// per divides, and returns 0 if there is nothing to divide by.
func per(total, count float64) float64 {
	if count == 0 {
		return 0
	}
	return total / count
}
