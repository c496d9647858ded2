package admin

import (
	"cmp"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
)

// status returns the status of a name from the nodes' views, and how many nodes have answered. The
// holder is the one that most nodes show.
func (o *Operator) status(name string, views []View) (s backend.Status, answered int) {
	s = backend.Status{Name: name, Votes: Votes(views)}
	holders := make(map[string][]View)
	for i, v := range views {
		if v.Holder == protocol.SharedHolder {
			s.Votes[i].Owner = "" // it is the list of the readers' labels
		}
		switch {
		case v.Code == protocol.Absent:
			answered++
		case v.Code.Taken():
			answered++
			holders[v.Holder] = append(holders[v.Holder], v)
			s.NoTTL = s.NoTTL || v.Remaining < 0
		}
	}
	var most []View
	for _, at := range holders {
		winsTie := len(at) == len(most) && at[0].Holder > most[0].Holder // the map's order must not decide
		if len(at) > len(most) || winsTie {
			most = at
		}
	}
	if len(most) > 0 {
		s.Held = len(most) >= o.Conf.Q
		s.Partial = !s.Held
		o.describe(&s, most, len(views))
	}
	return s, answered
}

// describe fills in s for the holder that all of views show. n is the number of all nodes.
func (o *Operator) describe(s *backend.Status, views []View, n int) {
	first := slices.MaxFunc(views, func(x, y View) int { return cmp.Compare(x.Token, y.Token) }) // a node may keep an older record
	if first.Holder == protocol.SharedHolder {
		s.ReaderOwners = readerOwners(views)
	} else {
		s.Owner = first.Owner
	}
	s.Kept = first.Holder == protocol.KeptHolder
	s.Foreign = first.Code == protocol.Foreign || first.Code == protocol.WrongType
	ends := make([]time.Duration, 0, len(views))
	tokens := make(map[uint64]int)
	var number uint64
	var now int64
	for _, v := range views {
		s.Broken = s.Broken || v.Code == protocol.Broken
		s.Disputed = s.Disputed || v.Code == protocol.Disputed
		s.Readers = max(s.Readers, client.Readers(&v.Answer))
		ends = append(ends, client.Remaining(&v.Answer))
		number = max(number, v.Token)
		now = max(now, v.Time)
		tokens[v.Token]++
		if !s.Foreign && tokens[v.Token] >= min(o.Conf.Q, len(views)) {
			s.Token = fence.Token(v.Token)
		}
	}
	if !s.Foreign {
		s.Since = TakenAt(number, now)
	}
	// Another client can acquire the lock once too few nodes hold it to block a quorum.
	slices.SortFunc(ends, func(x, y time.Duration) int {
		return cmp.Compare(uint64(x), uint64(y)) // -1 means no expiry, and sorts last
	})
	blockers := n - o.Conf.Q + 1
	if len(ends) >= blockers {
		s.Remaining = ends[len(ends)-blockers]
	}
}

// readerOwners returns the labels from the node with the most readers, so that they agree with
// Status.Readers. Unknown labels come last, because the age of those readers is unknown too.
func readerOwners(views []View) []string {
	fullest := slices.MaxFunc(views, func(x, y View) int {
		return cmp.Or(cmp.Compare(x.Readers, y.Readers), cmp.Compare(len(x.Owner), len(y.Owner)))
	})
	owners := make([]string, min(client.Readers(&fullest.Answer), contract.MaxReaderOwners))
	copy(owners, protocol.ParseReaderOwners(fullest.Owner))
	return owners
}

const (
	// minTimestampToken is the start of 2020, in microseconds since 1970. That predates this library, so a smaller token
	// comes from a counter and is not a timestamp.
	minTimestampToken = 1_577_836_800_000_000
	// tokenSlack is how far a token may be ahead of the node's clock and still count as a time.
	tokenSlack = time.Minute
)

// TakenAt returns when a lease was acquired, because its token is usually that time. It returns
// zero if the number is not a plausible time. now is in microseconds.
func TakenAt(number uint64, now int64) time.Time {
	earliest := min(minTimestampToken, now-now/10) // a node's clock may show an earlier year, as in testing/synctest
	if int64(number) < earliest || number == 0 || int64(number) > now+tokenSlack.Microseconds() {
		return time.Time{}
	}
	return time.UnixMicro(int64(number))
}
