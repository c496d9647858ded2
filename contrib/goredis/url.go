package goredis

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

func serverURL(o *redis.Options) (string, error) {
	db := "?db=" + strconv.Itoa(o.DB)
	if o.Network != "unix" {
		host, err := hostList(o.Addr)
		return "redis://" + host + db, err
	}
	if strings.Contains(o.Addr, "?") {
		return "", errors.New("the socket path must not contain a question mark")
	}
	path, err := filepath.Abs(o.Addr)
	return "unix://" + filepath.ToSlash(path) + db, err
}

func clusterURL(o *redis.ClusterOptions) (string, error) {
	hosts, err := hostList(o.Addrs...)
	return "redis+cluster://" + hosts, err
}

func sentinelURL(o *redis.FailoverOptions) (string, error) {
	err := account{o.SentinelUsername, o.SentinelPassword}.check()
	if err != nil {
		return "", fmt.Errorf("sentinels: %w", err)
	}
	if o.MasterName == "" {
		return "", errors.New("no MasterName is set")
	}
	query := url.Values{"master_name": {o.MasterName}, "db": {strconv.Itoa(o.DB)}}
	if o.SentinelPassword != "" {
		query.Set("sentinel_password", o.SentinelPassword)
		query.Set("sentinel_username", account{user: o.SentinelUsername}.name())
	}
	hosts, err := hostList(o.SentinelAddrs...)
	return "redis+sentinel://" + hosts + "?" + query.Encode(), err
}

// hostList writes addresses as a URL has them. Its errors quote none: a URL with a password may
// have been passed as an address.
func hostList(addrs ...string) (string, error) {
	if len(addrs) == 0 {
		return "", errors.New("no address is set")
	}
	hosts := make([]string, len(addrs))
	for i, addr := range addrs {
		if strings.ContainsAny(addr, "/?@,") {
			return "", fmt.Errorf("address %d is not in the form host:port", i+1)
		}
		if strings.HasPrefix(addr, ":") { // a port alone is one of this machine
			addr = "localhost" + addr
		}
		hosts[i] = addr
	}
	return strings.Join(hosts, ","), nil
}

func withTLS(url string) string { return "rediss" + strings.TrimPrefix(url, "redis") }
