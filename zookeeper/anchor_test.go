package zookeeper

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
)

// aclSetup has an administrator, and a directory of its own above the base.
type aclSetup struct {
	*setup
	admin *zk.Conn
	top   string
}

func annsACL(permissions int32) []zk.ACL { return zk.DigestACL(permissions, "ann", "old") }

const cdrw = zk.PermAll &^ zk.PermAdmin

// newACLSetup creates the base with an ACL, or leaves that to Redlock if acl is nil.
func newACLSetup(t *testing.T, acl []zk.ACL) *aclSetup {
	s := &aclSetup{setup: parallelSetup(t)}
	s.admin, s.top = s.raw(), s.base
	s.want(s.admin.AddAuth("digest", []byte("ann:old")), nil)
	s.want(s.admin.AddAuth("digest", []byte("ann:new")), nil)
	_, err := s.admin.Create(s.top, nil, 0, zk.WorldACL(cdrw))
	s.want(err, nil)
	s.base += "/locks"
	if acl == nil {
		s.base += "/nested"
		return s
	}
	_, err = s.admin.Create(s.base, nil, 0, acl)
	s.want(err, nil)
	return s
}

func (s *aclSetup) as(login string) client {
	return s.open(strings.Replace(cluster.URL(), "//", "//"+login, 1)+s.base, redlock.Options{})
}

// acls returns the ACLs of dir and all nodes below it, by path. Those that the administrator may not change have masked
// digests, so they equal no other.
func (s *aclSetup) acls(dir string) map[string][]zk.ACL {
	s.Helper()
	s.catchUp(s.admin)
	found := map[string][]zk.ACL{}
	for nodes := []string{dir}; len(nodes) > 0; nodes = nodes[1:] {
		acl, _, err := s.admin.GetACL(nodes[0])
		s.want(ignore(ignore(err, zk.ErrNoNode), zk.ErrNoAuth), nil)
		if err == nil {
			found[nodes[0]] = acl
		}
		children, _, _ := s.admin.Children(nodes[0])
		for _, child := range children {
			nodes = append(nodes, nodes[0]+"/"+child)
		}
	}
	return found
}

// lockAndKeepACLs takes a lock, and checks that every ACL of its nodes is also on a node that stays.
func (s *aclSetup) lockAndKeepACLs(c client) {
	s.Helper()
	holder := s.hold(c, job(lasting))
	defer s.release(holder)
	s.wantKept(s.acls(s.base + "/job"))
}

func (s *aclSetup) wantKept(acls map[string][]zk.ACL) {
	s.Helper()
	var kept [][]zk.ACL
	for node, acl := range s.acls(s.top) {
		data, stat, err := s.admin.Get(node)
		if err == nil && stat.EphemeralOwner == 0 && string(data) != parentMark {
			kept = append(kept, acl)
		}
	}
	for node, acl := range acls {
		if !slices.ContainsFunc(kept, func(other []zk.ACL) bool { return slices.Equal(acl, other) }) {
			s.Errorf("the ACL %v of %s is on no persistent node: they have %v", acl, node, kept)
		}
	}
}

func TestACLOutlastsTheLocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		login string
		base  []zk.ACL
	}{
		"cdrwa":                {"ann:old@", annsACL(zk.PermAll)},
		"cdrw":                 {"ann:old@", annsACL(cdrw)},
		"further entries":      {"ann:old@", append(annsACL(zk.PermAll), zk.WorldACL(zk.PermRead)...)},
		"an open base":         {"ann:old@", anyone},
		"no base":              {"ann:old@", nil},
		"no login":             {"", zk.WorldACL(cdrw)},
		"no login and no base": {"", nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newACLSetup(t, c.base)
			first := s.as(c.login)
			s.lockAndKeepACLs(first)
			s.want(first.Close(s.ctx), nil)
			held, err := s.as(c.login).List(s.ctx, "*")
			if err != nil || len(held) > 0 {
				t.Errorf("List returns %v, %v", held, err)
			}
		})
	}
}

func TestACLOfAProbeOutlastsIt(t *testing.T) {
	s := newACLSetup(t, annsACL(cdrw))
	s.want(s.as("ann:old@").store.verifyAllServers(s.ctx), nil)
	s.wantKept(map[string][]zk.ACL{"the probe": annsACL(zk.PermAll)})
}

func TestACLIsKeptAfterAChangeOfPassword(t *testing.T) {
	s := newACLSetup(t, annsACL(zk.PermAll))
	running := s.as("ann:old@")
	s.lockAndKeepACLs(running)
	for node := range s.acls(s.base) { // as setAcl -R does
		_, err := s.admin.SetACL(node, zk.DigestACL(cdrw, "ann", "new"), anyVersion)
		s.want(ignore(err, zk.ErrNoNode), nil)
	}
	hold := func(c client) map[string][]zk.ACL {
		holder := s.hold(c, job(lasting))
		defer s.release(holder)
		node := s.base + "/job/" + s.entries(c, 1)[0].node
		return s.acls(node)
	}
	fresh := hold(s.as("ann:new@"))

	// The nodes of a session that has both logins have a third ACL.
	z := running.session(lasting)
	s.want(z.conn.AddAuth("digest", []byte("ann:new")), nil)
	z.mu.Lock()
	z.anchored = z.anchored.Add(-anchorInterval)
	z.mu.Unlock()
	s.wantKept(hold(running))
	s.wantKept(fresh)
}

// A base that stayed would refuse every other password for ever, also after a single typo.
func TestBaseThatRedlockCreatedIsStillRemoved(t *testing.T) {
	s := newACLSetup(t, nil)
	mistyped := s.as("ann:mistyped@")
	s.release(s.hold(mistyped, job(lasting)))
	s.want(mistyped.Close(s.ctx), nil)
	await.True(t, testTimeout, "the server has removed the base and its parent", func() bool {
		s.catchUp(s.admin)
		nodes, _, err := s.admin.Children(s.top)
		return err == nil && !slices.Contains(nodes, path.Base(path.Dir(s.base)))
	})
	s.lockAndKeepACLs(s.as("ann:old@"))
}

func TestTwoPasswordsKeepBothACLs(t *testing.T) {
	s := newACLSetup(t, anyone)
	for _, password := range []string{"old", "new"} {
		c := s.as("ann:" + password + "@")
		s.release(s.hold(c, contract.Request{Name: password, TTL: lasting}))
	}
	s.wantKept(map[string][]zk.ACL{"old": annsACL(zk.PermAll), "new": zk.DigestACL(zk.PermAll, "ann", "new")})
}

func TestAnchorsOfOneUserAreLimited(t *testing.T) {
	s := newACLSetup(t, anyone)
	for i := range maxAnchors + 1 {
		c := s.as(fmt.Sprint("ann:", i, "@"))
		s.release(s.hold(c, contract.Request{Name: fmt.Sprint("job", i), TTL: lasting}))
		s.want(c.Close(s.ctx), nil)
	}
	s.want(s.admin.AddAuth("digest", fmt.Append(nil, "ann:", maxAnchors)), nil)
	s.wantKept(map[string][]zk.ACL{"the latest lock": zk.DigestACL(zk.PermAll, "ann", fmt.Sprint(maxAnchors))})
	nodes, _, err := s.admin.Children(s.base)
	s.want(err, nil)
	if anchors := slices.DeleteFunc(nodes, func(n string) bool { return !strings.HasPrefix(n, anchorPrefix) }); len(anchors) != maxAnchors {
		t.Errorf("got the anchors %q, want %d", anchors, maxAnchors)
	}
}

func TestLockNeedsNoAnchor(t *testing.T) {
	s := newACLSetup(t, anyone)
	_, err := s.admin.Create(s.base+"/job", nil, 0, annsACL(cdrw))
	s.want(err, nil)
	_, err = s.admin.SetACL(s.base, zk.WorldACL(zk.PermRead), anyVersion)
	s.want(err, nil)
	s.hold(s.as("ann:old@"), job(lasting))
}
