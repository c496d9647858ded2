package zookeeper

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// A server numbers the ACLs that are in use, and forgets an ACL with its last node. A snapshot has the table of
// numbers first and the nodes after it. If an ACL gets a new number in between, the server cannot start from that
// snapshot (ZOOKEEPER-4846). All our other nodes are temporary, so a persistent node, the anchor, keeps their ACL
// in use.
const (
	// anchorPrefix is not a valid escape, so no lock has such a name.
	anchorPrefix = "%keep-acl-"
	anchorData   = "redlock: keeps this ACL in use, see ZOOKEEPER-4846"
	// anchorInterval is how often a session that creates nodes checks the anchor. An administrator may have changed
	// it, or the session may have gained a login.
	anchorInterval = time.Minute
	// maxAnchors limits the anchors of one user, each of which is for a different password.
	maxAnchors = 8
)

// anchorACL makes sure that an anchor has the ACL of a node that the session has just created. It ignores a refusal
// until the next check, because a user may have the right to lock but not to create the anchor.
func (s *session) anchorACL(node string) {
	s.mu.Lock()
	due := time.Since(s.anchored) >= anchorInterval
	if due {
		s.anchored = time.Now()
	}
	s.mu.Unlock()
	if !due {
		return
	}
	if err := s.writeAnchor(node); errors.Is(err, zk.ErrConnectionClosed) || errors.Is(err, zk.ErrNoServer) {
		s.mu.Lock()
		s.anchored = time.Time{}
		s.mu.Unlock()
	}
}

// writeAnchor creates an anchor unless one already has the ACL of node. Until then, node keeps that ACL in use.
// Another password of the same user may still need its own anchor, so only the last of maxAnchors is ever replaced.
func (s *session) writeAnchor(node string) error {
	var dir string
	var dirErr error
	var search sync.WaitGroup
	search.Go(func() { dir, dirErr = s.anchorParent() })
	// Only the server knows what s.acl stands for: each login of the session, and its client certificate.
	acl, _, err := s.conn.GetACL(node)
	search.Wait()
	if err := cmp.Or(err, dirErr); err != nil {
		return err
	}
	for i := 1; ; i++ {
		anchor := path.Join(dir, fmt.Sprint(anchorName(acl), "-", i))
		create := &zk.CreateRequest{Path: anchor, Data: []byte(anchorData), Acl: s.acl}
		found, _, err := s.conn.GetACL(anchor)
		switch {
		case errors.Is(err, zk.ErrNoNode):
			_, err = s.conn.Multi(create)
			return err
		case ignore(err, zk.ErrNoAuth) != nil, slices.Equal(found, acl):
			return err
		case i == maxAnchors:
			_, err = s.conn.Multi(&zk.DeleteRequest{Path: anchor, Version: anyVersion}, create)
			return err
		}
	}
}

// anchorParent returns the base, or the nearest node above it that Redlock has not created. A base that we created must
// still be removed when it is empty, or it would refuse every other password for ever.
func (s *session) anchorParent() (string, error) {
	for dir := s.base; dir != "/"; dir = path.Dir(dir) {
		if data, _, err := s.conn.Get(dir); string(data) != parentMark {
			return dir, ignore(err, zk.ErrNoAuth)
		}
	}
	return "/", nil
}

// anchorName depends on the users of an ACL, but not on their passwords, because others can read the name.
func anchorName(acl []zk.ACL) string {
	users := sha256.New()
	for _, entry := range acl {
		user := entry.ID
		if entry.Scheme == "digest" {
			user, _, _ = strings.Cut(user, ":")
		}
		fmt.Fprintln(users, entry.Scheme, user)
	}
	return fmt.Sprintf("%s%x", anchorPrefix, users.Sum(nil)[:8])
}
