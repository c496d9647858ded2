package goredis

import (
	"context"
	"errors"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

// read and readContext give out the token in the other ways that go-redis knows.
func (e *entra) read() (user, password string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return "app", e.token
}

func (e *entra) readContext(context.Context) (user, password string, err error) {
	user, password = e.read()
	return user, password, nil
}

// Each source is given together with all those that it beats, which have a wrong password.
func TestCredentialsAreReadForEachConnection(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	right := newEntra()
	wrong := newEntra()
	server := redisserver.StartN(t, 1, "--requirepass", "admin")[0]
	for name, client := range map[string]*redis.Options{
		"provider":  {CredentialsProvider: right.read},
		"context":   {CredentialsProviderContext: right.readContext, CredentialsProvider: wrong.read},
		"streaming": {StreamingCredentialsProvider: right, CredentialsProviderContext: wrong.readContext, CredentialsProvider: wrong.read},
	} {
		t.Run(name, func(t *testing.T) {
			client.Addr = server.Addr()
			client.Username, client.Password = wrong.read()
			lk := lockerOf(t, bestEffort(), client)
			for _, password := range []string{name + "1", name + "2"} {
				right.push(password)
				must(server.Do(bounded(t), "ACL", "SETUSER", "app", "reset", "on", ">"+password, "~*", "&*", "+@all"))
				must(server.Do(bounded(t), "CLIENT", "KILL", "USER", "app"))
				wantErr(t, take(t, lk).Release(bounded(t)), nil)
			}
		})
	}
}

func TestAProviderThatFailsLetsNobodyInAsTheDefaultUser(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	for says, provider := range map[string]func(context.Context) (string, string, error){
		"vault is sealed": func(context.Context) (string, string, error) { return "", "", errors.New("vault is sealed") },
		"has no password": func(context.Context) (string, string, error) { return "app", "", nil },
	} {
		wantFailure(t, lockerOf(t, bestEffort(), &redis.Options{Addr: server.Addr(), CredentialsProviderContext: provider}), says)
	}
	if n := server.TotalConnectionCount(); n != 0 {
		t.Errorf("%d connections were made", n)
	}
}
