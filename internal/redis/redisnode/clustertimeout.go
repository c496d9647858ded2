package redisnode

import (
	"context"
	"errors"
	"net"
	"regexp"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/wait"
)

// clusterTimeoutSetting bounds how long a master grants after it was cut off from its cluster.
const clusterTimeoutSetting = "cluster-node-timeout"

// clusterTimeout returns that setting in milliseconds, or 0 if the server refuses CONFIG. Any other
// failure is an error, because the default might be too short.
func (n *Node) clusterTimeout(ctx context.Context) (int64, error) {
	reply, err := n.conn.Do(ctx, "CONFIG", "GET", clusterTimeoutSetting)
	_, refused := errors.AsType[resp.Error](err)
	onlyConfigRefused := refused && !errors.Is(err, ErrNotSent) && !rediserr.ConcernsServer(err)
	if err != nil && !onlyConfigRefused {
		return 0, callError(err)
	}
	return clusterTimeoutOf(resp.Pairs(reply)), nil
}

// clusterTimeoutOf cuts the value to 17 years, so that a quarantine's length cannot overflow.
func clusterTimeoutOf(settings map[string]string) int64 {
	ms, _ := strconv.ParseInt(settings[clusterTimeoutSetting], 10, 40)
	return max(ms, 0)
}

// replicaInInfo matches what INFO says of each replica, in the fields slave0, slave1 and so on.
var replicaInInfo = regexp.MustCompile(`^ip=([^,]+),port=(\d+)`)

// replicaTimeouts asks each replica that the INFO of a master lists for its timeout.
func (c *cluster) replicaTimeouts(ctx context.Context, info map[string]string) map[string]int64 {
	var replicas []string
	for field, value := range info {
		if m := replicaInInfo.FindStringSubmatch(value); m != nil && strings.HasPrefix(field, "slave") {
			replicas = append(replicas, net.JoinHostPort(m[1], m[2]))
		}
	}
	timeouts := make(map[string]int64)
	for i, ms := range wait.Map(replicas, func(address string) int64 { return c.timeoutAt(ctx, address) }) {
		timeouts[replicas[i]] = ms
	}
	return timeouts
}

// timeoutAt returns 0 for any failure.
func (c *cluster) timeoutAt(ctx context.Context, address string) int64 {
	conn, err := connectNamed(ctx, c.target, address)
	if err != nil {
		return 0
	}
	defer conn.Close()
	replies, err := conn.roundTrip(ctx, []string{"CONFIG", "GET", clusterTimeoutSetting})
	if err != nil {
		return 0
	}
	return clusterTimeoutOf(resp.Pairs(replies[0]))
}
