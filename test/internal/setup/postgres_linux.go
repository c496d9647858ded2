package setup

import (
	"context"

	"example.com/redlock/internal/testkit/pgserver"
)

// StartPostgres starts one server. args are its command line options.
func StartPostgres(ctx context.Context, args ...string) (*Setup, error) {
	server, err := pgserver.Start(ctx, args...)
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: Postgres, URLs: []string{server.URL("postgres")}, stops: []func() error{server.Stop}}
	add(s, "server", server)
	return s, nil
}
