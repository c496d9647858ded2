package codec

import (
	"cmp"
	"errors"
	"strconv"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// State is the reply to [ReadState].
type State struct {
	// Node lacks its Process, which only INFO shows.
	Node guard.Node
	// MayMerge is true if the user may run MGET and ZMSCORE.
	MayMerge bool
	// ProbeErrors has the error of each probe, or "" if the probe has succeeded.
	ProbeErrors []string
	// ReadErr is set if the script could not read the node's data. Only ProbeErrors is valid then.
	ReadErr error
}

// ReadState returns a query for what a node stores about itself. The query also runs the probes, which
// are commands that change nothing, to find out whether scripts may use them.
func ReadState(k protocol.Keyspace, probes [][]string) Query[State] {
	args := []string{strconv.FormatUint(guard.MaxCounter, 10)}
	for _, slot := range new(guard.Quarantine).Fields() {
		args = append(args, slot.Name)
	}
	for _, words := range probes {
		args = append(append(args, strconv.Itoa(len(words))), words...)
	}
	return Query[State]{
		Eval:   stateScript().eval(append(stateKeys(k), k.Counters(), k.CountersV1()), args...),
		Decode: func(reply any) (State, error) { return decodeState(reply, k, len(probes)) },
	}
}

func decodeState(reply any, k protocol.Keyspace, probes int) (State, error) {
	if texts, err := resp.StringsN(reply, probes+1); err == nil {
		return State{ProbeErrors: texts[:probes], ReadErr: errors.New(texts[probes])}, nil
	}
	var n guard.Node
	slots := append(n.Strings(k), n.Quarantine.Fields()...)
	texts, err := resp.StringsN(reply, len(slots)+4+probes)
	if err != nil {
		return State{}, err
	}
	probeErrors, texts := texts[:probes], texts[probes:]
	for i, slot := range slots {
		*slot.Text = texts[i]
	}
	texts = texts[len(slots):]
	clock := texts[0]
	counter := texts[1]
	counterV1 := texts[2]
	mayMerge := texts[3]
	n.CountersWrongType = counter == ""
	n.CountersV1.Exists = counterV1 != ""
	var errs [3]error
	n.Time, errs[0] = parseInt(clock)
	n.Counter, errs[1] = parseToken(cmp.Or(counter, "0"))
	n.CountersV1.Highest, errs[2] = parseToken(cmp.Or(counterV1, "0"))
	return State{Node: n, MayMerge: mayMerge != "", ProbeErrors: probeErrors}, cmp.Or(errs[:]...)
}

// SwapState returns a query that stores next if the node's state is still old, and reports whether it was.
func SwapState(k protocol.Keyspace, old, next guard.State) Query[bool] {
	keys := stateKeys(k)
	if next.CountersV1 != old.CountersV1 {
		keys = append(keys, k.CountersV1(), k.WaitingV1()) // the script deletes these
	}
	var args []string
	for _, slot := range append(old.Strings(k), next.Strings(k)...) {
		args = append(args, *slot.Text)
	}
	if next.Quarantine != old.Quarantine {
		for _, slot := range next.Quarantine.Fields() {
			args = append(args, slot.Name, *slot.Text)
		}
	}
	return Query[bool]{swapScript().eval(keys, args...), decodeSwap}
}

func decodeSwap(reply any) (bool, error) {
	if reply != int64(0) && reply != int64(1) {
		return false, resp.ErrMalformed
	}
	return reply == int64(1), nil
}

// stateKeys returns the first keys of state.lua and swap.lua.
func stateKeys(k protocol.Keyspace) []string {
	var keys []string
	for _, slot := range new(guard.State).Strings(k) {
		keys = append(keys, slot.Name)
	}
	return append(keys, k.Quarantine())
}
