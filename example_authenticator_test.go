package redlock_test

import (
	"context"
	"log"

	"example.com/redlock"
)

// secrets is an Authenticator that asks a secrets manager at each login.
type secrets struct {
	read func(ctx context.Context) (redlock.Credentials, error)
}

func (s secrets) LogIn(ctx context.Context, login redlock.Login, try func(redlock.Credentials) error) error {
	if login.Sentinel {
		return try(login.Credentials)
	}
	c, err := s.read(ctx)
	if err != nil {
		return err // the Locker retries, as in an outage
	}
	return try(c)
}

func (secrets) Close() {}

func ExampleAuthenticator() {
	fromVault := func(context.Context) (redlock.Credentials, error) {
		return redlock.Credentials{User: "app", Password: "ask your secrets manager here"}, nil
	}
	ctx := context.Background()
	locker, err := redlock.Open(ctx, []string{"redis://localhost"}, &redlock.Options{Authenticator: secrets{fromVault}})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
}
