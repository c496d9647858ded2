package redisnode

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"example.com/redlock/internal/shared/random"
)

var errOtherCluster = errors.New("is not a member of the cluster that this client uses (if the cluster was rebuilt, restart the client)")

// clusterIdentity distinguishes the members of one cluster from other servers. An address proves
// nothing, because a server of another cluster may have inherited it.
type clusterIdentity struct {
	listed []string // the hosts of the URL
	// connections has the connections of each slot.
	connections []*connSet

	mu sync.Mutex // guards what follows
	// latest is the view of the member that was seen last, or nil before the first.
	latest *clusterView
	// masters has the view of each slot's master from the last successful search.
	masters map[int]*clusterView
}

// admit reports whether a server that the search for a slot has met is a member. referrer is the
// member that has sent the client there, or nil.
func (id *clusterIdentity) admit(slot int, view, referrer *clusterView) bool {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.latest != nil && !id.recognises(view) && !id.isLikelyMember(slot, view, referrer) {
		return false
	}
	if !view.isBlank() {
		id.latest = view
	}
	return true
}

// recognises reports whether a view is of the same cluster as one seen before. id.mu is held.
func (id *clusterIdentity) recognises(view *clusterView) bool {
	for _, master := range id.masters {
		if master.sameCluster(view) {
			return true
		}
	}
	return id.latest.sameCluster(view)
}

// isLikelyMember decides whether a server is a member when there are no node ids to compare. id.mu is held.
func (id *clusterIdentity) isLikelyMember(slot int, view, referrer *clusterView) bool {
	switch {
	case view.nodeIDs != nil && id.latest.nodeIDs != nil:
		return false
	case view.runID == "" && id.latest.runID == "": // only best effort lets such a server vote
		return true
	case referrer != nil:
		return referrer.sameCluster(view) || referrer.describes(view)
	}
	isFirstSearch := id.masters[slot] == nil
	trustsURL := slices.Contains(id.listed, view.address) && !id.latest.isSpread()
	return isFirstSearch && (trustsURL || id.latest.describes(view))
}

// recordMaster reports false if another cluster has been adopted since the master was admitted.
func (id *clusterIdentity) recordMaster(slot int, view *clusterView) bool {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.latest == nil {
		id.latest = view
	}
	if len(view.nodeIDs) > 0 && id.latest.nodeIDs != nil && !id.recognises(view) {
		return false
	}
	id.masters[slot] = view
	return true
}

// adopt switches to the cluster that view describes, and closes all connections to a previous cluster.
func (id *clusterIdentity) adopt(view *clusterView) {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.latest != nil && !id.recognises(view) {
		clear(id.masters)
		for _, c := range id.connections {
			c.keepOnly("")
		}
	}
	id.latest = view
}

// latestView returns nil until a member has been seen.
func (id *clusterIdentity) latestView() *clusterView {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.latest
}

// masterView returns what the master of a slot has reported. The view is empty until the master is found.
func (id *clusterIdentity) masterView(slot int) *clusterView {
	id.mu.Lock()
	defer id.mu.Unlock()
	return cmp.Or(id.masters[slot], &clusterView{})
}

// addressesFor returns the addresses to ask for a slot, its likely master first. The masters of the
// other slots are among them, because the URL may list only a member that has failed.
func (id *clusterIdentity) addressesFor(slot int) []string {
	id.mu.Lock()
	defer id.mu.Unlock()
	all := slices.Clone(id.listed)
	for _, master := range id.masters {
		if !slices.Contains(all, master.address) {
			all = append(all, master.address)
		}
	}
	random.Shuffle(all)
	var likely string
	if last := id.masters[slot]; last != nil {
		likely = last.address
	} else if id.latest != nil {
		likely = id.latest.masterOf(slot)
	}
	if likely == "" {
		return all
	}
	return append([]string{likely}, slices.DeleteFunc(all, func(address string) bool { return address == likely })...)
}
