package postgres

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"strconv"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/contract"
)

// holder is the result of the SQL function holder.
type holder struct {
	Name, Owner []byte
	State       string
	Token       fence.Token
	Since       time.Time
	Readers     int
	Remaining   int64 // microseconds
	Disputed    bool
}

// status converts h to a Status. A nil holder means that the lock is free.
func (h *holder) status() backend.Status {
	if h == nil {
		return backend.Status{}
	}
	s := backend.Status{
		Name: string(h.Name), Held: true, Broken: h.State == "broken" && !h.Disputed, Kept: h.State == "kept", Disputed: h.Disputed,
		Readers: h.Readers, Remaining: time.Duration(h.Remaining) * time.Microsecond,
	}
	if h.Readers == 0 {
		s.Owner = string(h.Owner)
		s.Token = h.Token
		s.Since = h.Since
	}
	return s
}

// readerOwners has the owner labels of the oldest readers of each lock, by its name in hexadecimal.
type readerOwners map[string][][]byte

// readerOwnersSQL returns an SQL expression that decodes into readerOwners, for the rows that meet condition.
// It is not a function of the schema, so that it also works on schemas that earlier versions have installed.
func readerOwnersSQL(condition string) string {
	return "(SELECT json_object_agg(encode(name, 'hex'), owners[1:" + strconv.Itoa(contract.MaxReaderOwners) + "]) FROM (" +
		"SELECT name, array_agg(encode(owner, 'base64') ORDER BY token) AS owners FROM @.leases " +
		"WHERE shared AND token > 0 AND expires > now() AND " + condition + " GROUP BY name) AS readers)"
}

// addTo returns s with the labels of its readers. Those of expired but pinned readers are unknown.
func (r readerOwners) addTo(s backend.Status) backend.Status {
	if s.Readers == 0 {
		return s
	}
	s.ReaderOwners = make([]string, min(s.Readers, contract.MaxReaderOwners))
	known := r[hex.EncodeToString([]byte(s.Name))]
	for i := range min(len(known), len(s.ReaderOwners)) {
		s.ReaderOwners[i] = string(known[i])
	}
	return s
}

// peeked is the result of a read-only SQL function, and whether any of the rows concerned may be pinned.
// Finding pins takes a second statement that reads all of the server's locks, so it is only sent if MayHavePins is set.
type peeked[T any] struct {
	Result       T            `json:"said"`
	MayHavePins  bool         `json:"doubt"`
	ReaderOwners readerOwners `json:"readers"`
}

// peekSQL returns an SQL expression that decodes into a peeked. It calls function, and looks for
// readers and possible pins among the rows that meet condition.
func peekSQL(function, condition string) string {
	return "json_build_object('said', " + function + ", 'readers', " + readerOwnersSQL(condition) + ", " +
		"'doubt', (SELECT true FROM @.leases WHERE " + maybePinned + " AND " + condition + " LIMIT 1))"
}

// inspection is what the schema's function inspect returns.
type inspection struct {
	Holder  *holder
	Waiting int
	Line    []struct {
		Owner  []byte
		Shared bool
		Since  time.Time
	}
}

// sendInspections inspects a batch of locks in one round trip.
func (s *store) sendInspections(ctx context.Context, names []hexText) (found []peeked[inspection], err error) {
	list, _ := json.Marshal(names) // hexText cannot fail
	err = s.queryJSON(ctx, indexScansSQL+clocksSQL()+
		"SELECT json_agg("+peekSQL("@.inspect(decode(hex, 'hex'))", "name = decode(hex, 'hex')")+" ORDER BY n) "+
		"FROM json_array_elements_text('"+string(list)+"') WITH ORDINALITY AS wanted (hex, n)", &found)
	return found, err
}

func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	read, err := s.inspections.Do(ctx, hexText(name))
	found := read.Result
	if read.MayHavePins && found.Holder == nil {
		var pins []holder
		pins, err = s.visiblePins(ctx, named(name))
		if len(pins) > 0 {
			found.Holder = &pins[0]
		}
	}
	status := read.ReaderOwners.addTo(found.Holder.status())
	status.Waiting = found.Waiting
	for _, row := range found.Line {
		waiter := backend.Waiter{Owner: string(row.Owner), Since: row.Since}
		if row.Shared {
			waiter.Mode = backend.Shared
		}
		status.Line = append(status.Line, waiter)
	}
	return status, err
}

func (s *store) List(ctx context.Context, match func(string) bool) (found []backend.Status, err error) {
	var read peeked[[]holder]
	err = s.withoutSpare().queryJSON(ctx, clocksSQL()+"SELECT "+peekSQL(invocation("list"), "true"), &read)
	holders := read.Result
	if read.MayHavePins {
		var pins []holder
		pins, err = s.visiblePins(ctx, "true")
		holders = append(holders, pins...)
	}
	listed := make(map[string]bool)
	for _, h := range holders {
		if name := string(h.Name); !listed[name] && match(name) {
			listed[name] = true
			found = append(found, read.ReaderOwners.addTo(h.status()))
		}
	}
	return found, err
}

func (s *store) Break(ctx context.Context, name string, now bool) error {
	// With now, only pinned leases remain. The name is still locked, so none of them is a later holder's.
	rows, err := s.withoutSpare().runSingle(ctx, kindChange,
		clocksSQL()+call("break", name, now)+"; SELECT coalesce(max(token), 0) FROM @.leases WHERE "+named(name))
	if err != nil || !now {
		return err
	}
	var lastPinned fence.Token
	if err := decode(rows[len(rows)-1], &lastPinned); err != nil || lastPinned == 0 {
		return err
	}
	return s.unpin(ctx, name, lastPinned)
}
