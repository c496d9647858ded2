package sim

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Verb says what a fault does.
type Verb string

// The verbs, each with its arguments.
const (
	Partition Verb = "partition" // (c1->n2) or (n2->c1): nothing arrives
	Heal      Verb = "heal"      // (c1->n2): it arrives again, at once
	Slow      Verb = "slow"      // (c1->n2,30ms): it takes longer
	Drop      Verb = "drop"      // (0.1): each message is lost with this probability, and but for a wake its connection breaks
	Dup       Verb = "dup"       // (0.05): each call without a frame is delivered twice
	Reorder   Verb = "reorder"   // (0.05): the connection breaks under a call, which the node reads late
	Split     Verb = "split"     // (0.1): time passes between the commands of a call
	Pause     Verb = "pause"     // (c0,3s): the process stands still
	Stall     Verb = "stall"     // (0.01): a process stands still with this probability each time it has sent a call
	Crash     Verb = "crash"     // (c0): the process dies and is restarted
	Freeze    Verb = "freeze"    // (n1): calls wait at the node
	Thaw      Verb = "thaw"      // (n1): it carries them out
	Down      Verb = "down"      // (n1): calls are refused
	Vanish    Verb = "vanish"    // (n1): down, but its connections fall silent instead of closing
	Up        Verb = "up"        // (n1)
	Restart   Verb = "restart"   // (n1,keep): a new process; with forget, without data
	Restore   Verb = "restore"   // (n1,3s): a new process, with the data of 3 s ago
	Promote   Verb = "promote"   // (n1,3s): a master again in the same process, with the data of 3 s ago
	Failover  Verb = "failover"  // (c0->n1,3s): a replica with the data of 3 s ago is promoted; the client stays with the old master
	Failback  Verb = "failback"  // (n1,3s): sentinels name a master again that has stood aside for 3 s, and was no replica
	Rewind    Verb = "rewind"    // (n1,3s): the data of 3 s ago, in the same life
	Flush     Verb = "flush"     // (n1): all data is deleted
	Evict     Verb = "evict"     // (n1): all keys that have an end are evicted
	Squeeze   Verb = "squeeze"   // (n1,0.5): each key is evicted with this probability, also the guard
	Rate      Verb = "rate"      // (n1,+0.8%): the node's clock runs faster
	Step      Verb = "step"      // (n1,+200ms): the node's clock jumps
	HangUp    Verb = "hangup"    // (c0->n1): the node closes the connections of the client
	Wall      Verb = "wall"      // (c0,-1h): the client's time of day jumps
	Break     Verb = "break"     // (x0): an operator has extensions refused
	Free      Verb = "free"      // (x0): an operator takes the name from its holder
)

// verbArgs says which arguments a verb has.
var verbArgs = map[Verb][]argument{
	Partition: {linkArg}, Heal: {linkArg}, Slow: {linkArg, durationArg}, HangUp: {linkArg},
	Drop: {probabilityArg}, Dup: {probabilityArg}, Reorder: {probabilityArg}, Split: {probabilityArg}, Stall: {probabilityArg},
	Pause: {clientArg, durationArg}, Crash: {clientArg},
	Freeze: {nodeArg}, Thaw: {nodeArg}, Down: {nodeArg}, Vanish: {nodeArg}, Up: {nodeArg},
	Restart: {nodeArg, keepOrForgetArg}, Restore: {nodeArg, durationArg}, Promote: {nodeArg, durationArg}, Rewind: {nodeArg, durationArg}, Flush: {nodeArg},
	Evict: {nodeArg}, Squeeze: {nodeArg, probabilityArg}, Failover: {linkArg, durationArg}, Failback: {nodeArg, durationArg},
	Rate: {nodeArg, percentArg}, Step: {nodeArg, offsetArg}, Wall: {clientArg, offsetArg},
	Break: {nameArg}, Free: {nameArg},
}

// Fault is one thing that strikes at one time. Its verb says which fields
// count.
type Fault struct {
	At   time.Duration
	Verb Verb
	// From and To are the ends of a link; To alone is what is struck.
	From, To Target
	// Fraction is a probability, or a part of a whole.
	Fraction float64
	For      time.Duration
	// Forget tells that a restart loses the data.
	Forget bool
}

// losesData reports whether f has a node lose what it may have granted, and whether
// its configuration may go with that: it is blank then.
func (f Fault) losesData() (loses, blank bool) {
	switch f.Verb {
	case Restart:
		return true, f.Forget
	case Flush, Squeeze:
		return true, true
	case Restore, Promote, Rewind, Evict, Failover, Failback:
		return true, false
	}
	return false, false
}

// Target is a client, a node or a name: "c0", "n1", "x0". Index -1, "c*", is all
// of them.
type Target struct {
	Kind  byte
	Index int
}

func (t Target) String() string {
	if t.Index < 0 {
		return string(t.Kind) + "*"
	}
	return string(t.Kind) + strconv.Itoa(t.Index)
}

// matches reports whether e stands for number i of its kind.
func (t Target) matches(i int) bool { return t.Index < 0 || t.Index == i }

// Script is what strikes in a run.
type Script []Fault

func (s Script) String() string {
	texts := make([]string, len(s))
	for i, f := range s {
		texts[i] = f.String()
	}
	return strings.Join(texts, " ")
}

// has reports whether some fault has that verb.
func (s Script) has(v Verb) bool {
	return slices.ContainsFunc(s, func(f Fault) bool { return f.Verb == v })
}

// losesData reports whether some node loses data.
func (s Script) losesData() bool {
	return slices.ContainsFunc(s, func(f Fault) bool {
		loses, _ := f.losesData()
		return loses
	})
}

// setsClockBack reports whether the clock of a node ever jumps back.
func (s Script) setsClockBack(node int) bool {
	return slices.ContainsFunc(s, func(f Fault) bool { return f.Verb == Step && f.For < 0 && f.To.matches(node) })
}

func (f Fault) String() string {
	var args []string
	for _, a := range verbArgs[f.Verb] {
		args = append(args, a.print(f))
	}
	return fmt.Sprintf("%s(%s)@%v", f.Verb, strings.Join(args, ","), f.At)
}

// Parse reads what String wrote, or an edited form of it.
func Parse(text string) (Script, error) {
	var s Script
	for _, word := range strings.Fields(text) {
		f, err := parseFault(word)
		if err != nil {
			return nil, fmt.Errorf("sim: %q: %w", word, err)
		}
		s = append(s, f)
	}
	sort.SliceStable(s, func(i, j int) bool { return s[i].At < s[j].At })
	return s, nil
}

func parseFault(word string) (Fault, error) {
	call, at, timed := strings.Cut(word, "@")
	verb, rest, opened := strings.Cut(call, "(")
	inside, closed := strings.CutSuffix(rest, ")")
	if !timed || !opened || !closed {
		return Fault{}, fmt.Errorf("want verb(arguments)@time")
	}
	f := Fault{Verb: Verb(verb)}
	want, known := verbArgs[f.Verb]
	args := strings.Split(inside, ",")
	if !known || len(args) != len(want) {
		return Fault{}, fmt.Errorf("no such verb with %d arguments", len(args))
	}
	for i, a := range want {
		if err := a.parse(args[i], &f); err != nil {
			return Fault{}, err
		}
	}
	var err error
	f.At, err = time.ParseDuration(at)
	if f.At < 0 {
		err = fmt.Errorf("a time before the beginning")
	}
	return f, err
}

// argument is how one argument of a fault is written.
type argument struct {
	print func(Fault) string
	parse func(string, *Fault) error
}

var (
	nodeArg   = targetArg('n')
	clientArg = targetArg('c')
	nameArg   = targetArg('x')

	linkArg = argument{
		print: func(f Fault) string { return f.From.String() + "->" + f.To.String() },
		parse: func(s string, f *Fault) (err error) {
			from, to, _ := strings.Cut(s, "->")
			f.From, err = parseTarget(from)
			if err == nil {
				f.To, err = parseTarget(to)
			}
			if err == nil && (f.From.Kind == f.To.Kind || f.From.Kind == 'x' || f.To.Kind == 'x') {
				err = fmt.Errorf("a link is between a client and a node")
			}
			return err
		},
	}
	probabilityArg = argument{
		print: func(f Fault) string { return strconv.FormatFloat(f.Fraction, 'g', -1, 64) },
		parse: func(s string, f *Fault) (err error) {
			f.Fraction, err = strconv.ParseFloat(s, 64)
			if err == nil && !(f.Fraction >= 0 && f.Fraction <= 1) {
				err = fmt.Errorf("%v is no probability", f.Fraction)
			}
			return err
		},
	}
	percentArg = argument{
		print: func(f Fault) string { return fmt.Sprintf("%+.6g%%", f.Fraction*100) },
		parse: func(s string, f *Fault) error {
			number, ok := strings.CutSuffix(s, "%")
			if !ok {
				return fmt.Errorf("%q lacks a %%", s)
			}
			value, err := strconv.ParseFloat(number, 64)
			f.Fraction = value / 100
			return err
		},
	}
	durationArg = argument{
		print: func(f Fault) string { return f.For.String() },
		parse: func(s string, f *Fault) (err error) { f.For, err = time.ParseDuration(s); return err },
	}
	offsetArg = argument{
		print: func(f Fault) string {
			if f.For >= 0 {
				return "+" + f.For.String()
			}
			return f.For.String()
		},
		parse: durationArg.parse,
	}
	keepOrForgetArg = argument{
		print: func(f Fault) string {
			if f.Forget {
				return "forget"
			}
			return "keep"
		},
		parse: func(s string, f *Fault) error {
			f.Forget = s == "forget"
			if !f.Forget && s != "keep" {
				return fmt.Errorf("%q is neither keep nor forget", s)
			}
			return nil
		},
	}
)

func targetArg(kind byte) argument {
	return argument{
		print: func(f Fault) string { return f.To.String() },
		parse: func(s string, f *Fault) (err error) {
			f.To, err = parseTarget(s)
			if err == nil && f.To.Kind != kind {
				err = fmt.Errorf("%q should begin with %c", s, kind)
			}
			return err
		},
	}
}

func parseTarget(s string) (Target, error) {
	if len(s) < 2 || !strings.ContainsRune("cnx", rune(s[0])) {
		return Target{}, fmt.Errorf("%q is neither client, node nor name", s)
	}
	if s[1:] == "*" {
		return Target{s[0], -1}, nil
	}
	i, err := strconv.Atoi(s[1:])
	if err != nil || i < 0 {
		return Target{}, fmt.Errorf("%q has no number", s)
	}
	return Target{s[0], i}, nil
}
