package etcd

import (
	"fmt"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
)

func (s *store) Secret(of driver.Claim) string {
	c := of.(*claim)
	return fmt.Sprintf("%s.%x.%x", c.place.key[len(c.dir):], c.place.created, c.place.lease)
}

func (s *store) Adopt(h contract.Handle, r contract.Request, wake func()) driver.Claim {
	c := s.newClaim(r, wake)
	var first, created, lease int64
	if _, err := fmt.Sscanf(h.ID, "%x.%x.%x", &first, &created, &lease); err != nil || created == 0 || lease == 0 {
		// The handle of another store matches no key.
		created = -1
		lease = -1
	}
	c.adopted = true
	c.place = place{keyFor(c.dir, first), created, lease}
	return c
}
