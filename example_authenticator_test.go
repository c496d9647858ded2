package redlock_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"example.com/redlock"
)

// This example reads the password from a file that a secrets manager keeps up to date. The function could
// also call the secrets manager itself.
func ExampleNewAuthenticator() {
	secrets := redlock.NewAuthenticator(func(ctx context.Context) (redlock.Credentials, error) {
		password, err := os.ReadFile("/run/secrets/redis-password")
		if err != nil {
			return redlock.Credentials{}, fmt.Errorf("read the Redis password: %w", err)
		}
		return redlock.Credentials{User: "app", Password: strings.TrimSpace(string(password))}, nil
	})
	ctx := context.Background()
	locker, err := redlock.Open(ctx, []string{"redis://localhost"}, &redlock.Options{Authenticator: secrets})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
}
