package protocol

import (
	"slices"
	"strconv"
	"strings"
)

// BestEffortUse is a record of what best-effort clients need of a node. It shows whether a
// configuration that binds them would shut them out. It is empty if no such client is known.
//
// Each need is a Conf whose MaxTTL is the longest TTL that a client has been granted. A Conf without nodes is
// what a checked client of version 0.5 has guessed from a lease.
type BestEffortUse string

const (
	day = 24 * 3600 * 1_000_000 // in microseconds
	// needLasts outlasts the interval of a weekly job. Needs expire because a client does not say when it stops for good.
	needLasts = 9 * day
	// needRefresh is the age from which a client that still has a need writes it again.
	needRefresh = day
	// maxNeeds bounds the record. The oldest needs go first.
	maxNeeds = 8
)

// need is one entry of a BestEffortUse.
type need struct {
	// at is when it was written, in microseconds by the node's clock.
	at   int64
	conf Conf
}

// age also counts the time by which the node's clock has gone back.
func (n need) age(now int64) int64 { return max(now-n.at, n.at-now) }

// covers reports whether every configuration that suits a also suits b.
func covers(a, b Conf) bool {
	longEnough := a.MaxTTL >= b.MaxTTL
	b.MaxTTL = a.MaxTTL
	return longEnough && b.Accepts(a.String())
}

// entries returns the entries that can be read, oldest first.
func (u BestEffortUse) entries() (needs []need) {
	for entry := range strings.FieldsSeq(string(u)) {
		digits, text, _ := strings.Cut(entry, ":")
		at, timed := ParseNumber(digits)
		if conf, err := ParseConf(text); timed && err == nil && conf != (Conf{}) { // version 0.5 writes that for "unknown"
			needs = append(needs, need{int64(at), conf})
		}
	}
	return needs
}

func useOf(needs []need) BestEffortUse {
	entries := make([]string, len(needs))
	for i, n := range needs {
		entries[i] = strconv.FormatInt(n.at, 10) + ":" + n.conf.String()
	}
	return BestEffortUse(strings.Join(entries, " "))
}

// Needs returns what the clients need.
func (u BestEffortUse) Needs() (confs []Conf) {
	for _, n := range u.entries() {
		confs = append(confs, n.conf)
	}
	return confs
}

// At returns u without the needs that have expired by now.
func (u BestEffortUse) At(now int64) BestEffortUse {
	return useOf(slices.DeleteFunc(u.entries(), func(n need) bool { return n.age(now) > needLasts }))
}

// With returns u with one more need. It returns u itself if a recent entry covers that.
func (u BestEffortUse) With(conf Conf, now int64) BestEffortUse {
	needs := u.entries()
	if slices.ContainsFunc(needs, func(n need) bool { return covers(n.conf, conf) && n.age(now) <= needRefresh }) {
		return u
	}
	needs = append(slices.DeleteFunc(needs, func(n need) bool { return covers(conf, n.conf) }), need{now, conf})
	return useOf(needs[max(len(needs)-maxNeeds, 0):])
}
