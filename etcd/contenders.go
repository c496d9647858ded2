package etcd

import "sync"

// manyContenders is how many claims of one process show that their name is in use.
const manyContenders = 4

// contenders has the claims of this process that wait for each name, and the writers that are about to.
// It only chooses between two ways to enter a queue, and both are correct in any case.
type contenders struct {
	mu    sync.Mutex // guards byDir
	byDir map[string]map[*claim]bool
}

func (s *contenders) add(c *claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byDir[c.dir] == nil {
		s.byDir[c.dir] = make(map[*claim]bool)
	}
	s.byDir[c.dir][c] = true
}

func (s *contenders) remove(c *claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byDir[c.dir], c)
	if len(s.byDir[c.dir]) == 0 {
		delete(s.byDir, c.dir)
	}
}

func (s *contenders) many(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byDir[dir]) >= manyContenders
}
