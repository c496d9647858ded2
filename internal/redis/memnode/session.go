package memnode

import "context"

// session is a protocol.Connection. It stands for the connections of all clients, and ends when the
// node restarts or goes down.
type session struct {
	server string
	life   context.Context
	end    context.CancelFunc
}

func newSession(server string) *session {
	life, end := context.WithCancel(context.Background())
	return &session{server: server, life: life, end: end}
}

func (s *session) Server() string { return s.server }

func (s *session) OnClose(f func()) { context.AfterFunc(s.life, f) }

func (s *session) WasDropped() bool { return false }

// Ping has nothing to find out, because a node in memory cannot die unnoticed.
func (s *session) Ping() {}
