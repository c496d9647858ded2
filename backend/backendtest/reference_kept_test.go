package backendtest

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock/backend"
)

// keptAt returns the record that keeps name, or nil. The caller holds mu.
func (s *service) keptAt(name string) *record { return s.kept[s.key(name)].unexpired() }

// refusal says why name cannot be taken, or is nil. The caller holds mu.
func (s *service) refusal(name string) error {
	if s.at(name) != nil && s.mistake != heldIgnored {
		return backend.ErrHeld
	}
	if kept := s.keptAt(name); kept != nil && s.mistake != keptIgnored {
		return &backend.KeptError{Owner: kept.owner, Until: kept.expires}
	}
	return nil
}

func (l *lease) Keep(_ context.Context, d time.Duration) error {
	s := l.client.service
	s.mu.Lock()
	defer s.mu.Unlock()
	if (l.over != nil || s.at(l.request.Name) != l.record) && s.mistake != keepUnchecked {
		return fmt.Errorf("keep: %w", backend.ErrLost)
	}
	kept := *l.record
	if s.mistake != keptForTheTTL {
		kept.expires = time.Now().Add(d)
	}
	s.kept[s.key(l.request.Name)] = &kept
	return nil
}

func (l *lease) Unkeep(context.Context) error {
	s := l.client.service
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.over != nil && s.mistake == unkeepNeedsLease {
		return nil
	}
	if kept := s.keptAt(l.request.Name); kept != nil && (kept.id == l.record.id || s.mistake == unkeepUnchecked) {
		delete(s.kept, s.key(l.request.Name))
	}
	return nil
}
