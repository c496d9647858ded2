package zookeeper

import (
	"slices"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
)

// The server never removes a container here.
func TestEmptyParentsAreRemoved(t *testing.T) {
	s := parallelSetup(t)
	server := s.start(zkserver.Config{KeepContainers: true})
	raw := s.rawAt(server.Addrs())
	children := func(dir string) []string {
		nodes, _, err := raw.Children(s.base + dir)
		s.want(err, nil)
		slices.Sort(nodes)
		return nodes
	}
	use := func(c client, names ...string) {
		for _, name := range names {
			s.release(s.hold(c, contract.Request{Name: name, TTL: lasting}))
		}
	}
	theirs := &zk.CreateRequest{Path: s.base + "/theirs", Data: []byte("redlock"), Acl: anyone} // a word that people may type
	_, err := raw.Multi(&zk.CreateRequest{Path: s.base, Acl: anyone}, theirs)
	s.want(err, nil)

	c := s.open(server.URL()+s.base, redlock.Options{})
	s.hold(c, contract.Request{Name: "held", TTL: lasting})
	use(c, "theirs", "theirs/1", "held/1", "a/1", "a/2")
	await.True(t, testTimeout, "only what is in use or not ours is left", func() bool {
		return slices.Equal(children(""), []string{anchorName(anyone) + "-1", "held", "theirs"}) && len(children("/held"))+len(children("/theirs")) == 1
	})

	// A caller has given up between two parents. No server removes a container that has never had a child.
	_, err = raw.CreateContainer(s.base+"/begun", []byte(parentMark), zk.FlagContainer, anyone)
	s.want(err, nil)
	c.store.janitor.markParent(s.base + "/begun/never/made")
	await.True(t, testTimeout, "the parent above a missing one is removed", func() bool { return !slices.Contains(children(""), "begun") })

	use(c, "a/b/c")
	s.want(c.Close(s.ctx), nil)
	if left := children(""); slices.Contains(left, "a") {
		t.Errorf("Close has left %v", left)
	}

	s.base += "/kazoo"
	c = s.open(server.URL()+s.base+"?names=kazoo", redlock.Options{})
	use(c, "once", "shared", "shared")
	s.want(c.Close(s.ctx), nil)
	if left := children(""); !slices.Equal(left, []string{"shared"}) {
		t.Errorf("beside kazoo, Close has left %v", left)
	}
}
