package redisurl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const (
	defaultPort         = "6379"
	defaultSentinelPort = "26379"
	// MaxHosts bounds the connections that one URL can cause.
	MaxHosts = 64
)

// hosts returns the addresses before the path, and then those of the parameter addr.
func (u urlParts) hosts() ([]string, error) {
	port := defaultPort // go-redis uses this default for sentinels too
	if u.kind == Sentinel {
		port = defaultSentinelPort
	}
	hosts := slices.Concat(strings.Split(u.location, ","), u.query.values("addr"))
	if len(hosts) > MaxHosts {
		return nil, fmt.Errorf("it has more than %d hosts", MaxHosts)
	}
	for i, host := range hosts {
		address, err := hostPort(host, port)
		if err != nil {
			return nil, fmt.Errorf("host %d: %w", i+1, err)
		}
		hosts[i] = address
	}
	return hosts, nil
}

// hostPort returns the canonical form of an address, with the given port if s has none.
func hostPort(s, port string) (string, error) {
	if strings.Contains(s, ",") {
		return "", errors.New("several hosts need redis+sentinel:// or redis+cluster://; independent servers need a URL each")
	}
	host := s
	bracketed := strings.HasPrefix(s, "[")
	if bracketed && strings.HasSuffix(s, "]") {
		host = s[1 : len(s)-1]
	} else if bracketed || strings.Contains(s, ":") {
		var err error
		host, port, err = net.SplitHostPort(s)
		if err != nil {
			return "", errors.New("expected host:port (an IPv6 host needs brackets)")
		}
	}
	portAlone := host == "" && strings.HasPrefix(s, ":")
	n, err := strconv.ParseUint(port, 10, 16)
	// In redis://:0123 the digits are more likely a password without its @host, and must not be printed as a port.
	if err != nil || n == 0 || portAlone && port[0] == '0' {
		return "", errors.New("the port is not a number from 1 to 65535")
	}
	if portAlone {
		// As in net.Dial. Package goredis chooses the same name, so that their clients agree on the configuration.
		host = "localhost"
	}
	// An address with a zone would be another node on each client's host.
	addr, err := netip.ParseAddr(host)
	if err == nil && addr.Zone() == "" {
		return net.JoinHostPort(addr.String(), strconv.FormatUint(n, 10)), nil
	}
	host = strings.ToLower(host)
	if bracketed || host == "" || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return "", errors.New("the host is not a name or address")
	}
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), nil
}
