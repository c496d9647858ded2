//go:build !linux

package setup

import (
	"context"
	"errors"
)

// StartPostgres fails, because internal/testkit/pgserver finds the processes of a server in Linux's /proc.
func StartPostgres(context.Context, ...string) (*Setup, error) {
	return nil, errors.New("the PostgreSQL set-up needs Linux")
}
