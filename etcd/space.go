package etcd

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/redlock/backend"
)

const (
	// nearlyFull is the percentage of the quota from which Doctor warns.
	nearlyFull = 75
	// metricsTimeout bounds the request for a member's metrics.
	metricsTimeout = 3 * time.Second

	sizeMetric  = "etcd_mvcc_db_total_size_in_bytes"
	quotaMetric = "etcd_server_quota_backend_bytes"
)

const freeSpace = "raise --quota-backend-bytes; or, if no application needs etcd's old revisions, compact them, " +
	"set --auto-compaction-retention, and defragment one member at a time, which blocks that member"

// checkSpace compares the size of a member's database with its quota. The status has the quota only from etcd 3.6 on,
// and may be nil. The metrics have it in every version, and need no login.
func (c *cluster) checkSpace(ctx context.Context, m *member, status *pb.StatusResponse) backend.Finding {
	size, quota := status.GetDbSize(), status.GetDbSizeQuota()
	if quota == 0 {
		metrics := c.readMetrics(ctx, m.endpoint)
		size, quota = metrics[sizeMetric], metrics[quotaMetric]
	}
	f := okFinding(m.addr, "space", "the database has no quota")
	switch {
	case quota == 0 || size == 0:
		f.Severity = backend.SeverityHint
		f.Text = "the member does not report how full its database is"
		f.Remedy = "monitor its metrics " + sizeMetric + " and " + quotaMetric
	case quota > 0:
		percent := size * 100 / quota
		f.Text = fmt.Sprintf("the database uses %d%% of its quota of %d MiB", percent, quota>>20)
		if percent >= nearlyFull {
			f.Severity = backend.SeverityWarning
			f.Text += ", and etcd refuses new locks and all other writes when it is full"
			f.Remedy = freeSpace
		}
	}
	return f
}

// readMetrics returns the metrics that a member serves on its client port, or none if that fails. It does not try if
// only gRPC knows the way to the member.
func (c *cluster) readMetrics(ctx context.Context, e endpoint) map[string]int64 {
	if !e.isDirect() || len(c.dialOptions) > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	page := &url.URL{Scheme: "http", Host: e.dialAddr, Path: "/metrics"}
	if e.tls != nil {
		page.Scheme = "https"
	}
	transport := &http.Transport{DialContext: c.dialer.DialContext, TLSClientConfig: e.tls.Clone(), DisableKeepAlives: true, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections() // including one that is still being made
	response, err := transport.RoundTrip((&http.Request{URL: page, Header: http.Header{}}).WithContext(ctx))
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	metrics := make(map[string]int64)
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			metrics[name] = int64(value)
		}
	}
	return metrics
}
