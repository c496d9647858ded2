package nodemodel

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// owns reports whether the lease id holds the name, and is not broken.
func (r *run) owns(id string) bool {
	value, _ := r.value()
	if value.Text == protocol.SharedHolder {
		end, isReader := r.node.members(r.readersKey(value), r.now)[id]
		return isReader && int64(end) >= r.ms()
	}
	l, ours := parseLease(value.Text)
	return ours && l.id == id && !l.broken
}

// vacant reports whether the key has room for a lease of the mode.
func (r *run) vacant(mode protocol.Mode) bool {
	value, held := r.value()
	sharable := mode == protocol.Shared && value.Text == protocol.SharedHolder
	hasRoom := !held || sharable
	return !r.mistyped() && hasRoom
}

// mistyped reports whether the key of the lease, or that of its readers, has the wrong Redis type.
func (r *run) mistyped() bool {
	value, held := r.value()
	if !held {
		return r.node.exists(r.key, r.now)
	}
	readers := r.readersKey(value)
	return readers != "" && !r.node.fitsZset(readers, r.now)
}

// setLease writes the exclusive lease id, with the operation's token and owner.
func (r *run) setLease(id string, end int64) {
	r.node.Set(r.key, Value{Text: leaseText(id, r.op.Token, r.op.Owner), Expires: end})
}

// store writes the lease id and its trace, with the operation's token and owner.
func (r *run) store(id string, mode protocol.Mode, end int64) {
	if mode == protocol.Shared {
		r.addTracedReader(id, id, end, r.record())
		return
	}
	r.setLease(id, end)
	r.traceWriter(id, end)
}

// prolong extends a lease that the caller owns, so that it lasts at least until end.
func (r *run) prolong(id string, end int64) {
	value, _ := r.value()
	if value.Text == protocol.SharedHolder {
		r.addTracedReader(id, id, end, "")
		return
	}
	if value.Expires != 0 && end > value.Expires {
		r.node.Set(r.key, Value{Text: value.Text, Expires: end})
	}
	r.traceWriter(id, end)
}

// remove deletes the lease id, broken or not, and reports whether it was there.
func (r *run) remove(id string) bool {
	value, _ := r.value()
	if readers := r.readersKey(value); readers != "" {
		return r.removeReader(readers, id)
	}
	if l, ours := parseLease(value.Text); !ours || l.id != id {
		return false
	}
	r.node.Delete(r.key)
	return true
}

// found returns an answer that describes what the key holds.
func (r *run) found() protocol.Answer {
	value, held := r.value()
	switch {
	case r.mistyped():
		return protocol.Answer{Code: protocol.WrongType}
	case !held:
		return protocol.Answer{Code: protocol.Absent}
	}
	l, ours := parseLease(value.Text)
	if r.readersKey(value) != "" {
		l.id, l.broken = strings.CutPrefix(value.Text, brokenPrefix)
	} else if !ours {
		return protocol.Answer{Code: protocol.Foreign, Holder: HolderOf(value.Text), Remaining: value.left(r.now)}
	}
	a := protocol.Answer{Code: protocol.Held, Holder: l.id, Token: l.number, Owner: l.owner, Remaining: r.cutToMaxTTL().left(r.now)}
	if l.broken && r.wasPutBack(l.id, r.readersKey(value)) {
		a.Code = protocol.Disputed
	} else if l.broken {
		a.Code = protocol.Broken
	}
	if l.id == protocol.SharedHolder {
		a.Readers = r.countReaders(r.readersKey(value))
	}
	return a
}

// holder is like found, except that a kept name counts as held.
func (r *run) holder() protocol.Answer {
	a := r.found()
	if a.Code == protocol.Absent {
		return r.describeRecord()
	}
	return a
}

// mayExceedMaxTTL reports whether the lease may have been granted under another limit than the caller's
// MaxTTL. lease.lua has the reasons.
func (r *run) mayExceedMaxTTL(value Value) bool {
	if protocol.Heeded(r.call.Guard).Conf == protocol.NoConf || r.storedGuard() != r.call.Guard || r.call.Keys.Plain {
		return true
	}
	stored, _ := r.node.Get(r.call.Keys.Adopted(), r.now)
	adopted, ok := protocol.ParseNumber(stored.Text)
	if !ok || value.Expires == 0 {
		return false
	}
	if r.readersKey(value) != "" {
		return (value.Expires-protocol.LongestTTL)*1000 <= int64(adopted)
	}
	l, _ := parseLease(value.Text)
	return l.number <= adopted
}

// cutToMaxTTL shortens a lease that has more than MaxTTL left, and returns the key's value.
func (r *run) cutToMaxTTL() Value {
	value, _ := r.value()
	most := r.ms() + r.call.MaxTTL
	withinLimit := value.Expires != 0 && value.Expires <= most+protocol.ClockSlack
	if withinLimit || r.op.Kind == protocol.Inspect || r.mayExceedMaxTTL(value) {
		return value
	}
	value.Expires = most
	r.node.Set(r.key, value)
	readers := r.readersKey(value)
	if readers != "" {
		r.cutReaders(readers, most)
		for _, t := range r.traces(most+1, lastScore) {
			t.Expires = most
			r.replaceTrace(t, t.Trace)
		}
	}
	return value
}

func leaseText(id string, number uint64, owner string) string {
	if owner != "" {
		owner = " " + owner
	}
	return id + ":" + format(number) + owner
}

const (
	brokenPrefix = "~broken "
	idLength     = 32
)

// lease is the parsed value of a lock's key.
type lease struct {
	id     string
	number uint64
	owner  string
	broken bool
}

// parseLease parses the value of a key. It returns false if Redlock did not write the value.
func parseLease(text string) (lease, bool) {
	text, broken := strings.CutPrefix(text, brokenPrefix)
	id, rest, _ := strings.Cut(text, ":")
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	owner := rest[len(digits):]
	number, ok := protocol.ParseNumber(digits)
	validID := len(id) == idLength && strings.Trim(id, "0123456789abcdef") == ""
	validOwner := owner == "" || owner[0] == ' '
	if !ok || !validID || !validOwner {
		return lease{}, false
	}
	return lease{id: id, number: number, owner: strings.TrimPrefix(owner, " "), broken: broken}, true
}

// HolderOf stands in for the SHA-1 that a server computes of a foreign value. It truncates a
// SHA-256 to the same length, so that we need not import SHA-1.
func HolderOf(value string) string {
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:20])
}

func format(n uint64) string { return strconv.FormatUint(n, 10) }
