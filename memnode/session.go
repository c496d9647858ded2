package memnode

// session is a protocol.Connection. It stands for the connections of all clients, and ends when the
// node restarts or goes down.
type session struct {
	server string
	closed chan struct{}
}

func newSession(server string) *session { return &session{server: server, closed: make(chan struct{})} }

func (s *session) Server() string { return s.server }

func (s *session) Closed() <-chan struct{} { return s.closed }

// Ping has nothing to find out, because a node in memory cannot die unnoticed.
func (s *session) Ping() {}
