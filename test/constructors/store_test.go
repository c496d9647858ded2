//go:build linux

package constructors

import (
	"context"
	"crypto/tls"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// The login of every application.
const (
	user     = "app"
	password = "secret"
)

// store is running servers, which grant locks only to a client with a login.
type store struct {
	address
	// logins returns how many logins the servers have counted so far.
	logins func() int
	// victim returns the member to freeze while locks are held. It is nil if the store is one server.
	victim func() setup.Server
}

// address tells an application where a store is.
type address struct {
	// URLs include the login.
	URLs []string
	// Hosts has the host:port of each server, or of each sentinel.
	Hosts []string
	// TLS is for the constructors that do not accept Options.TLS, and may be nil.
	TLS *tls.Config `json:"-"`
}

// initialize prepares a new store, as its operator would. Without Force, a Redis that was too slow for one Init
// would stay in quarantine.
func initialize(t *testing.T, kind setup.Store, urls []string) {
	initializeWith(t, kind, urls, redlock.Options{})
}

func initializeWith(t *testing.T, kind setup.Store, urls []string, o redlock.Options) {
	o.NodeTimeout = generous
	lk, err := client.Target{Store: kind, URLs: urls}.Open(t.Context(), o)
	fixture.Must(t, err)
	defer lk.Close(t.Context())
	await.Success(t, fixture.Patience, redlock.ErrNoQuorum, func() error {
		_, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true})
		return err
	})
}

// bounded returns a context for starting servers, or for asking them.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*fixture.Patience)
	t.Cleanup(cancel)
	return ctx
}

// sumOf adds up the numbers that pattern captures in a server's statistics.
func sumOf(pattern, statistics string) (sum int) {
	for _, n := range numbersOf(pattern, statistics) {
		sum += n
	}
	return sum
}

func numbersOf(pattern, statistics string) (numbers []int) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(statistics, -1) {
		n, _ := strconv.Atoi(match[1]) // the patterns capture digits
		numbers = append(numbers, n)
	}
	return numbers
}

// urlOf returns a URL with the application's login.
func urlOf(scheme string, hosts ...string) string {
	return scheme + "://" + user + ":" + password + "@" + strings.Join(hosts, ",")
}
