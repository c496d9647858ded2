package goredis

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/redisserver"
)

// vault has a password that changes, and gives it out in each way that go-redis knows.
type vault struct {
	password  atomic.Value
	listeners atomic.Int32
}

func (v *vault) read() (user, password string) { return "app", v.password.Load().(string) }

func (v *vault) readContext(context.Context) (user, password string, err error) {
	user, password = v.read()
	return user, password, nil
}

func (v *vault) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	v.listeners.Add(1)
	return auth.NewBasicCredentials(v.read()), func() error {
		v.listeners.Add(-1)
		return nil
	}, nil
}

// Each source is given together with all those that it beats, which have a wrong password.
func TestCredentialsAreReadForEachConnection(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	var right, wrong vault
	wrong.password.Store("wrong")
	server := redisserver.StartN(t, 1, "--requirepass", "admin")[0]
	for name, client := range map[string]*redis.Options{
		"provider":  {CredentialsProvider: right.read},
		"context":   {CredentialsProviderContext: right.readContext, CredentialsProvider: wrong.read},
		"streaming": {StreamingCredentialsProvider: &right, CredentialsProviderContext: wrong.readContext, CredentialsProvider: wrong.read},
	} {
		t.Run(name, func(t *testing.T) {
			client.Addr = server.Addr()
			client.Username, client.Password = wrong.read()
			lk := lockerOf(t, bestEffort(), client)
			for _, password := range []string{name + "1", name + "2"} {
				right.password.Store(password)
				must(server.Do(bounded(t), "ACL", "SETUSER", "app", "reset", "on", ">"+password, "~*", "&*", "+@all"))
				must(server.Do(bounded(t), "CLIENT", "KILL", "USER", "app"))
				wantErr(t, take(t, lk).Release(bounded(t)), nil)
			}
		})
	}
	await.True(t, patience, "no listener is left", func() bool { return right.listeners.Load() == 0 })
}

func TestAProviderThatFailsLetsNobodyInAsTheDefaultUser(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	for says, provider := range map[string]func(context.Context) (string, string, error){
		"vault is sealed": func(context.Context) (string, string, error) { return "", "", errors.New("vault is sealed") },
		"has no password": func(context.Context) (string, string, error) { return "app", "", nil },
	} {
		awaitFailure(t, lockerOf(t, bestEffort(), &redis.Options{Addr: server.Addr(), CredentialsProviderContext: provider}), says)
	}
	if n := server.TotalConnectionCount(); n != 0 {
		t.Errorf("%d connections were made", n)
	}
}
