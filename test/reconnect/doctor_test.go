//go:build linux

package reconnect

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

func TestEtcdDoctorWaitsForSlowTLSWhileAMemberIsDown(t *testing.T) {
	testaid.Nightly(t, "its slow handshakes leave little of the timeouts")
	s := site{stores["etcd"](t), t}
	t.Parallel()
	s.run(func(s site, ctx context.Context) error {
		target, options := s.slowTLSTarget(slowHandshake)
		// This address fails at once, because the member itself does not speak TLS.
		target.Routes[s.Nodes[0].Addr()] = s.Nodes[0].Addr()
		return trial.Timed(handshakeSlack, func() error {
			_, err := s.open(target, options).Doctor(ctx)
			return err
		})
	})
}

func TestPostgresDoctorWaitsForSlowTLSAtTheListenURL(t *testing.T) {
	testaid.Nightly(t, "its slow handshakes leave little of the timeouts")
	s := site{stores["postgres"](t), t}
	s.initialize()
	t.Parallel()
	s.run(func(s site, ctx context.Context) error {
		target, options := s.slowTLSTarget(slowHandshake)
		server := s.Nodes[0].Addr()
		target.URLs[0] += "&listen=" + url.QueryEscape(strings.Replace(target.URLs[0], server, target.Routes[server], 1))
		return trial.Timed(handshakeSlack, func() error {
			findings, err := s.open(target, options).Doctor(ctx)
			for _, f := range findings {
				if f.Check == "notifications" && f.Severity != backend.SeverityOK {
					return errors.New(f.Text)
				}
			}
			return err
		})
	})
}
