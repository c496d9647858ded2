package postgres

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock/internal/shared/lockerr"
)

// errEarlierRevision refuses a schema on which a failover may cause no pause.
var errEarlierRevision = fmt.Errorf("%w: the schema has an earlier revision, which does not protect locks from every failover", lockerr.ErrUnfit)

// earlierRevisionError returns errEarlierRevision with its remedy.
func (s *store) earlierRevisionError() error {
	return fmt.Errorf("%w; %w", errEarlierRevision, s.route.commands.Init().After(asInstaller))
}

const asInstaller = "as " + installer + ", "

// upgradingOnDemand calls request. If that lacks a function because the schema has an earlier revision, it upgrades the
// schema and calls request again.
func (s *store) upgradingOnDemand(ctx context.Context, request func() error) error {
	if err := request(); !errors.Is(err, errNoSchema) {
		return err
	}
	if _, err := s.upgrades.Do(ctx, struct{}{}); err != nil {
		return err
	}
	return request()
}

// sendUpgrade serves all callers that wait for an upgrade, with one attempt. It leaves an upgrade that builds the index
// to Init, because that delays all other clients.
func (s *store) sendUpgrade(ctx context.Context, callers []struct{}) ([]struct{}, error) {
	f, err := s.checkFitness(ctx)
	hasIndex := f.catalog.revision() >= indexedRevision && !f.LacksIndex
	if !errors.Is(err, errEarlierRevision) || !hasIndex || !f.catalog.mayInstall() {
		return callers, err
	}
	err = s.withoutSpare().queryJSON(ctx, installSQL, nil)
	if err == nil {
		s.logger.Info("redlock: upgraded the schema", "node", s.name, "revision", revision)
	} else if !errors.As(err, new(outage)) || sqlState(err) == raisedException { // an event trigger may forbid it
		err = fmt.Errorf("the upgrade has failed (%v): %w", err, s.earlierRevisionError())
	}
	return callers, err
}
