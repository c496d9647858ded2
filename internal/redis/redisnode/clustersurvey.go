package redisnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/lists"
)

// A survey asks all hosts of the URL at once, to decide which cluster the URL means.

// identify chooses the cluster before the first search. It ignores hosts that are down.
func (c *cluster) identify(ctx context.Context) error {
	if len(c.target.Hosts) == 1 || c.identity.latestView() != nil {
		return nil
	}
	return c.survey(ctx, 1)
}

// startOver follows a search that found only servers of another cluster. The cluster may have been
// rebuilt, in which case new clients use the new cluster. This client switches too if most hosts of the
// URL agree. It reports whether to search again.
func (s *slot) startOver(ctx context.Context) bool {
	hosts := s.target.Hosts
	// One IP address is too easily reused to outweigh members that may only be cut off.
	if len(hosts) == 1 && hasIP(hosts[0]) && len(s.identity.addressesFor(s.number)) > 1 {
		return false
	}
	need := client.Majority(len(hosts))
	if s.identity.latestView().nodeIDs == nil { // even a promoted replica may seem to belong to another cluster
		need = 1
	}
	return s.survey(ctx, need) == nil
}

// survey adopts the cluster that most responding hosts belong to, if at least need hosts do. Slots that
// ask at the same time share one survey. A tie is refused, because two clients might otherwise
// choose different clusters.
func (c *cluster) survey(ctx context.Context, need int) error {
	select {
	case c.surveying <- struct{}{}:
		defer func() { <-c.surveying }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(c.lastSurvey.ended) < searchBackoff {
		return c.lastSurvey.err
	}
	views, err := c.askHosts(ctx, need)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// Only node ids show that two views are of different clusters.
	mayBeOne := slices.ContainsFunc(views, func(v *clusterView) bool { return v.nodeIDs == nil })
	switch view, count := mostCommonCluster(views); {
	case count >= need && (mayBeOne || count >= client.Majority(len(views))):
		c.identity.adopt(view)
		err = nil
	case len(views) > 0:
		err = errDifferentClusters(views)
	}
	c.lastSurvey = finishedSearch{time.Now(), err}
	return err
}

// askHosts returns the views of the hosts, and the most telling error of the others. Once two or
// more agree, and are enough for a decision, it does not wait long for hosts that are silent.
func (c *cluster) askHosts(ctx context.Context, need int) ([]*clusterView, error) {
	var visits sync.WaitGroup
	defer visits.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hosts := c.target.Hosts
	results := make(chan searchResult, len(hosts))
	for _, host := range hosts {
		visits.Go(func() { results <- c.askHost(ctx, host) })
	}
	var views []*clusterView
	var failure searchResult
	var grace <-chan time.Time
	for range hosts {
		select {
		case r := <-results:
			if r.err != nil {
				failure = failure.or(r)
				continue
			}
			views = append(views, r.view)
		case <-grace:
			return views, failure.err
		}
		switch _, count := mostCommonCluster(views); {
		case count >= client.Majority(len(hosts)):
			return views, failure.err
		case count >= max(2, need, client.Majority(len(views))):
			grace = time.After(nextMemberAfter)
		default:
			grace = nil
		}
	}
	return views, failure.err
}

// askHost returns a view or an error, and keeps no connection.
func (c *cluster) askHost(ctx context.Context, host string) searchResult {
	conn, view, err := c.visit(ctx, host)
	if err != nil {
		return searchResult{err: err, answered: isAnswer(err)}
	}
	conn.Close()
	if view.isBlank() {
		return searchResult{err: errors.New(host + " is in a cluster whose slots have no masters"), answered: true}
	}
	return searchResult{view: view}
}

// mostCommonCluster returns a view of the cluster that most views describe, and the number of those views.
func mostCommonCluster(views []*clusterView) (view *clusterView, count int) {
	for _, v := range views {
		same := lists.Count(views, func(other *clusterView) bool { return v == other || v.sameCluster(other) })
		if same > count {
			view = v
			count = same
		}
	}
	return view, count
}

func errDifferentClusters(views []*clusterView) error {
	hosts := lists.Map(views, func(v *clusterView) string { return v.address })
	slices.Sort(hosts)
	return fmt.Errorf("the hosts %s belong to different clusters: list only the members of the one that your other clients use", strings.Join(hosts, ", "))
}
