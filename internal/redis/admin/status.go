package admin

import (
	"cmp"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// status says who has a name, from what every node shows of it, and how many
// nodes showed anything.
func (o *Operator) status(name string, views []View) (s backend.Status, answered int) {
	s = backend.Status{Name: name, Votes: Votes(views)}
	holders := make(map[string][]View)
	for _, v := range views {
		switch v.Code {
		case protocol.Absent:
			answered++
		case protocol.Held, protocol.Broken, protocol.Foreign, protocol.WrongType:
			answered++
			holders[v.Holder] = append(holders[v.Holder], v)
			s.NoTTL = s.NoTTL || v.Remaining < 0
		}
	}
	var most []View
	for _, at := range holders {
		if c := cmp.Compare(len(at), len(most)); c > 0 || c == 0 && at[0].Holder > most[0].Holder {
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

// describe says who it is that the nodes of views, some of n, show.
func (o *Operator) describe(s *backend.Status, views []View, n int) {
	first := slices.MaxFunc(views, func(x, y View) int { return cmp.Compare(x.Token, y.Token) }) // a node may keep an older record
	s.Owner, s.Kept = first.Owner, first.Holder == protocol.KeptHolder
	s.Foreign = first.Code == protocol.Foreign || first.Code == protocol.WrongType
	ends := make([]time.Duration, 0, len(views))
	tokens := make(map[uint64]int)
	var number uint64
	var now int64
	for _, v := range views {
		s.Broken = s.Broken || v.Code == protocol.Broken
		s.Readers = max(s.Readers, client.Readers(&v.Answer))
		ends = append(ends, client.Remaining(&v.Answer))
		number, now = max(number, v.Token), max(now, v.Time)
		if tokens[v.Token]++; !s.Foreign && tokens[v.Token] >= min(o.Conf.Q, len(views)) {
			s.Token = fence.Token(v.Token)
		}
	}
	if !s.Foreign {
		s.Since = takenAt(number, now)
	}
	// The name is free for a rival as soon as fewer than enough nodes to stop a
	// quorum still have it.
	slices.SortFunc(ends, func(x, y time.Duration) int {
		return cmp.Compare(uint64(x), uint64(y)) // -1, for ever, is the longest
	})
	blockers := n - o.Conf.Q + 1
	if len(ends) >= blockers {
		s.Remaining = ends[len(ends)-blockers]
	}
}

const (
	// firstToken is 2020, in microseconds since 1970: before this library, so a
	// number below it was counted and is no time.
	firstToken = 1_577_836_800_000_000
	// tokenSlack is how far a number may be ahead of the node that shows it and
	// still be taken for a time.
	tokenSlack = time.Minute
)

// takenAt is when a lease with the stored number was taken, if the number is a
// time as seen from now, in microseconds, and zero otherwise.
func takenAt(number uint64, now int64) time.Time {
	if number < firstToken || int64(number) > now+tokenSlack.Microseconds() {
		return time.Time{}
	}
	return time.UnixMicro(int64(number))
}
