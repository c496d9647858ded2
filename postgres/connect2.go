package postgres

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// usesConnect2 reports whether config comes from pgxpool.New2, stdlib.OpenDB2 or the like. It then holds only the
// arguments for pgx.Connect2: its host and its other fields are empty, and pgx.ConnectConfig would panic.
func usesConnect2(config *pgx.ConnConfig) bool { return config.Connect2Options != nil }

// loginAsCaller is the loginFunc for a caller's configuration, which may have its own dialer or resolver.
func loginAsCaller(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	if usesConnect2(config) {
		return pgx.Connect2(ctx, config.Connect2String, *config.Connect2Options)
	}
	return pgx.ConnectConfig(ctx, config)
}

// splitConnect2 implements split for a Connect2 configuration. It also fills in the fields that this
// package reads.
func splitConnect2(config *pgx.ConnConfig) (each []*pgx.ConnConfig) {
	targets := listTargets(config)
	if len(targets) == 0 { // pgx rejects the arguments, and the login will report why
		return []*pgx.ConnConfig{config}
	}
	for _, t := range targets {
		c := config.Copy()
		c.Host = cmp.Or(t.ip, t.Host)
		c.Port = t.Port
		c.Database = t.Database
		c.ConnectTimeout = cmp.Or(t.timeout, connectTimeout)
		params := map[string]string{"connect_timeout": strconv.Itoa(int(c.ConnectTimeout.Seconds()))}
		if len(targets) > 1 {
			params["host"] = t.Host
			params["hostaddr"] = t.ip
			params["port"] = strconv.Itoa(int(t.Port))
			params["target_session_attrs"] = "any" // probe needs to connect to standbys too
		}
		c.Connect2String = acceptedDSN(config.Connect2String).with(params)
		c.Connect2Options.ConnStringAllowedKeys = nil // listTargets has checked the caller's keys
		each = append(each, c)
	}
	return each
}

// target is one of the hosts that pgx.Connect2 would try.
type target struct {
	pgconn.ConnectionInfo
	// ip is empty for a socket, and for a name that needs a lookup.
	ip string
	// timeout is connect_timeout, or 0.
	timeout time.Duration
}

// listTargets returns the hosts of config, which may also come from variables or a service file. pgx does not export
// the parser of Connect2, and the older parser has other rules. So this is a dry run in which every dial fails. It
// uses neither the network nor the caller's hooks.
func listTargets(config *pgx.ConnConfig) (targets []target) {
	const unresolved = "0.0.0.0"
	var next *target // nil in the second round of target_session_attrs=prefer-standby
	var dryRun pgx.ConnectOptions2
	dryRun.ConnStringAllowedKeys = config.Connect2Options.ConnStringAllowedKeys
	dryRun.LookupFunc = func(context.Context, string) ([]string, error) { return []string{unresolved}, nil }
	dryRun.PasswordProvider = func(_ context.Context, host pgconn.ConnectionInfo) (string, error) {
		next = &target{ConnectionInfo: host}
		return "", nil
	}
	dryRun.DialFunc = func(ctx context.Context, kind, address string) (net.Conn, error) {
		if next == nil {
			return nil, errors.ErrUnsupported
		}
		if ip, _, _ := net.SplitHostPort(address); kind == "tcp" && ip != unresolved {
			next.ip = ip
		}
		if deadline, has := ctx.Deadline(); has {
			next.timeout = max(time.Until(deadline).Round(time.Second), time.Second)
		}
		targets = append(targets, *next)
		next = nil
		return nil, errors.ErrUnsupported
	}
	_, _ = pgx.Connect2(context.Background(), config.Connect2String, dryRun)
	return targets
}
