package quorum

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// peer is one node as the backend sees it.
type peer struct {
	index   int
	node    Node
	backend *Backend
	// shown is the node's configuration, if it is not ours.
	shown atomic.Pointer[protocol.Conf]
	// flight is about to be written. It belongs to the writer.
	flight *core.Flight

	// The backend's lock guards what follows.
	link *core.Link
	greeting
	// quarantine is set while the node does not vote, because it may have forgotten what it
	// granted. watcher runs while that lasts.
	quarantine *quarantine
	watcher    *time.Timer
	// reading is the last of the node's clock, and move how that moved last.
	reading lastReading
	move    move
	// deafErr is why its wakes are not heard, nil if they are or that is not known.
	deafErr error
}

// unavailable returns why, by the last greeting, a guarded operation has no chance.
func (p *peer) unavailable(k protocol.Kind) error {
	pausing := p.backend.now < p.greetAfter
	switch {
	case p.link.Ready() && p.quarantine != nil && !k.InQuarantine(p.quarantine.blank):
		return p.whyOut()
	case p.refusal != nil:
		// A mismatch stands until the node has taken it back: the others would grant before.
		if refusal := p.backend.review(p.refusal); pausing || errors.Is(refusal, backend.ErrMismatch) {
			return refusal
		}
	case pausing:
		return p.lastErr
	}
	return nil
}

// tell reports something about the node.
func (p *peer) tell(e backend.Event) {
	e.Node = p.node.Name()
	p.backend.emit(e)
}

// processes says which server process each peer is, so that a server counts once.
type processes struct {
	mu     sync.Mutex // guards runIDs; no other lock is taken under it
	runIDs map[*peer]string
}

// identify notes that p is the process runID, or with an empty one that this is not known. If
// another peer is that process already, it returns that one.
func (s *processes) identify(p *peer, runID string) *peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.runIDs, p)
	for other, id := range s.runIDs {
		if id == runID {
			return other
		}
	}
	if runID != "" {
		s.runIDs[p] = runID
	}
	return nil
}
