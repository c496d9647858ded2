//go:build linux

package compat

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// A waiter that is not woken still gets its lock, because it asks again after a time. So getting
// the lock proves no wake, unless that time is beyond the test's patience.

// unhurried is the flag with which a waiter asks again as seldom as it can.
func (v versions) unhurried() string {
	if v.masters != nil {
		return "--ttl=30s"
	}
	return "--ttl=10m"
}

// overhearWake is for the stores on which a waiter asks again within seconds, whatever its TTL. It
// listens where the waiter for name does. What it returns waits until a wake has come there.
func (v versions) overhearWake(t *testing.T, name string) (woken func()) {
	switch {
	case v.masters != nil:
		return v.overhearRedis(t, name)
	case v.isPostgres():
		return v.overhearPostgres(t)
	}
	return func() {}
}

func (v versions) overhearRedis(t *testing.T, name string) (woken func()) {
	var places []any
	await.True(t, patience, "the waiter is in the queue of the first master", func() bool {
		places = do(t, v.masters[0], "ZRANGE", v.key(name)+":queue", "0", "-1").([]any)
		return len(places) == 1
	})
	place := places[0].(string)
	channel := v.namespace + ":wake:" + v.tag + strings.Fields(place)[1]
	await.True(t, patience, "the waiter listens", func() bool { return len(do(t, v.masters[0], "PUBSUB", "CHANNELS", channel).([]any)) == 1 })

	conn, err := net.Dial("tcp", v.addr)
	fixture.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	lines := bufio.NewScanner(conn)
	hear := func(pattern string) {
		_ = conn.SetDeadline(time.Now().Add(patience))
		for wanted := regexp.MustCompile(pattern); lines.Scan(); {
			if wanted.MatchString(lines.Text()) {
				return
			}
		}
		t.Fatalf("the node has not sent %s: %v", pattern, lines.Err())
	}
	fmt.Fprintf(conn, "SUBSCRIBE %s\r\n", channel)
	hear(`^:1$`)
	return func() { hear(fmt.Sprintf(`^\d+ %d %s$`, len(place), regexp.QuoteMeta(place+name))) }
}

func (v versions) overhearPostgres(t *testing.T) (woken func()) {
	conn, listen := v.connectSQL(t), `LISTEN "locks_`+v.namespace+`"`
	// A waiter that listens on the connection that asks has done so before it asks from its place.
	asksAgain := `/* redlock %"locks_` + v.namespace + `".acquire(%, true, true)%`
	await.True(t, patience, "the waiter listens", func() bool {
		found, err := conn.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE query = $1 OR query LIKE $2", listen, asksAgain)
		return err == nil && found.RowsAffected() > 0
	})
	if _, err := conn.Exec(t.Context(), listen); err != nil {
		t.Fatal(err)
	}
	return func() {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if _, err := conn.WaitForNotification(ctx); err != nil {
			t.Fatalf("no wake: %v", err)
		}
	}
}
