package client

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// story plays the nodes, the client and the caller of one Attempt. The nodes are A, B, C and so
// on. Each command may begin with "at 5ms".
//
//	begin nodes=5 nowait C=quarantined   a new attempt; C gets no frames
//	AB acquire granted highest=7         the outcome of the oldest open ask of that kind
//	A extend done newest                 of the newest; with "late", of one that has failed
//	A wakes, A stirs, A jumps            other news of a node
//	A reconnects                         its connection was replaced; needs "begin besteffort"
//	succeeds                             the holder, of the same process, has sent its release
//	due                                  the time moves to Due
//	cancel, extend, release, move, ...   see events
//
// An attempt has three nodes and a TTL of 10 s, of which half must be left. It proposes 100.
// Its ids are shown by their last digit, which is f for the id of a handle.
type story struct {
	*Attempt
	t    *testing.T
	now  Instant
	bars []*Fault
	// open are the asks that have had no answer. Each has its Sent and Again.
	open []Event
	told []string
}

// origin is when a story begins.
const origin = Instant(time.Hour)

var (
	events = map[string]EventKind{
		"wakes": EventWoken, "stirs": EventReenter, "jumps": EventDistrusted, "reconnects": EventReconnected,
		"leads": EventFirstInProcess, "succeeds": EventLocalRelease, "due": EventTimer, "cancel": EventCancel,
		"extend": EventExtend, "stop": EventStopRenewal, "release": EventRelease, "move": EventMove,
	}
	faults = map[string]FaultKind{
		"silent": FaultTimeout, "down": FaultDown, "quarantined": FaultQuarantined, "unfit": FaultUnfit, "mismatch": FaultMismatch,
	}
	effectNames = map[EffectKind]string{
		EffectWithdrew: "withdrew", EffectWon: "won", EffectRoundLost: "round lost", EffectWaiting: "waits", EffectGaveUp: "gave up", EffectLeftQueue: "left",
		EffectExtended: "extended", EffectNotExtended: "not extended", EffectVanished: "vanished", EffectLost: "lost", EffectReleased: "released",
		EffectMoved: "moved",
	}
	reasonNames = map[Reason]string{
		ReasonUndecided: "undecided", ReasonFatal: "fatal", ReasonForeignKey: "foreign", ReasonGone: "gone", ReasonHeld: "held", ReasonLate: "late", ReasonOutage: "outage",
		ReasonQuarantine: "quarantined", ReasonContended: "contended",
	}
	endingNames = map[Ending]string{EndingForgotten: ": forgotten", EndingExpired: ": passed", EndingBroken: ": broken", EndingUnconfirmed: ": unconfirmed"}
)

func tell(t *testing.T, commands ...string) *story {
	s := &story{t: t}
	for _, command := range commands {
		s.do(command)
	}
	return s
}

// options are the words of a command that have not been used.
type options map[string]string

func (o options) text(key, otherwise string) string {
	defer delete(o, key)
	return cmp.Or(o[key], otherwise)
}

func (o options) has(key string) bool { return o.text(key, "") != "" }

func (o options) number(key string, otherwise int) int {
	return must(strconv.Atoi(o.text(key, strconv.Itoa(otherwise))))
}

func (o options) duration(key string, otherwise time.Duration) time.Duration {
	return must(time.ParseDuration(o.text(key, otherwise.String())))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// do carries out a command, and returns what came of it.
func (s *story) do(command string) string {
	words, nodes := strings.Fields(command), "A"
	if words[0] == "at" {
		s.now, words = origin.Add(must(time.ParseDuration(words[1]))), words[2:]
	}
	if words[0] == strings.ToUpper(words[0]) {
		nodes, words = words[0], words[1:]
	} else if words[0] == "due" {
		s.now = s.Due()
	}
	s.told = nil
	for _, letter := range nodes {
		o, node := options{}, int(letter-'A')
		for _, word := range words[1:] {
			key, value, _ := strings.Cut(word, "=")
			o[key] = cmp.Or(value, "yes")
		}
		switch {
		case words[0] == "begin":
			s.begin(o)
		case len(words) == 1 && events[words[0]] != 0:
			s.step(Event{Kind: events[words[0]], Node: node})
		default:
			s.step(s.outcome(node, words[0], o))
		}
		if len(o) > 0 {
			s.t.Fatalf("%s: unknown words %v", command, o)
		}
	}
	if s.hasLease() {
		s.say("valid until %v", s.ValidUntil().Sub(origin))
	}
	if due := s.Due(); due != 0 && due != s.ValidUntil() {
		s.say("due at %v", due.Sub(origin).Round(time.Microsecond))
	}
	return cmp.Or(strings.Join(s.told, "\n"), "nothing")
}

func (s *story) begin(o options) {
	nodes := o.number("nodes", 3)
	cfg := &Config{
		CheckTransitions: true,
		Client:           "client", Nodes: nodes, Quorum: o.number("quorum", Majority(nodes)), Drift: drift,
		MaxTTL: time.Minute, ConnectWait: 3 * time.Second, BestEffort: o.has("besteffort"),
	}
	r := Request{
		Name: "name", ID: strings.Repeat("0", 32), TTL: o.duration("ttl", 10*time.Second), MinValidity: o.duration("min", 5*time.Second),
		MaxAttempts: o.number("tries", 0), NoWait: o.has("nowait"), NoRenew: !o.has("renews"), Watched: o.has("watched"),
	}
	if o.has("shared") {
		r.Mode = protocol.Shared
	}
	if o.has("takeover") {
		r.HandleID = strings.Repeat("f", 32)
	}
	*s = story{Attempt: NewAttempt(cfg, r), t: s.t, now: origin, bars: make([]*Fault, nodes)}
	for i := range s.bars {
		if why := o.text(string(rune('A'+i)), ""); why != "" {
			s.bars[i] = &Fault{Kind: faults[why], Left: time.Duration(i) * time.Minute}
		}
	}
	s.step(Event{Kind: EventBegin, LocalWaiters: o.has("crowded"), HandedOver: o.has("handedover")})
}

func (s *story) outcome(node int, kind string, o options) Event {
	at, late, newest := -1, o.has("late"), o.has("newest")
	for i, ev := range s.open {
		if ev.Msg.Node == node && ev.Msg.Kind.String() == kind && ev.AfterFailure == late && (at < 0 || newest) {
			at = i
		}
	}
	if at < 0 {
		s.t.Fatalf("%c was not asked to %s", 'A'+node, kind)
	}
	ev := s.open[at]
	for word, fault := range faults {
		if o.has(word) {
			if o.has("unsent") {
				ev.Sent = 0
			}
			ev.Kind, ev.Fault, s.open[at].AfterFailure = EventFailed, &Fault{Kind: fault}, true
			return ev
		}
	}
	s.open = slices.Delete(s.open, at, at+1)
	ev.Kind, ev.Lasts, ev.Highest = EventAnswered, o.duration("lasts", s.req.TTL), uint64(o.number("highest", 0))
	ev.Restart, ev.LocalAhead = o.text("restarted", ""), o.number("local", 0)
	ev.Answer = &protocol.Answer{
		Queued: o.has("queued"), Kept: o.has("kept"), Ahead: o.number("ahead", 0), Holder: o.text("by", ""),
		Remaining: o.duration("for", 0).Milliseconds(),
	}
	if ev.Answer.Holder == "us" {
		ev.Answer.Holder = s.ID()
	}
	for code := protocol.Code('A'); code <= 'Z'; code++ {
		if o.has(code.String()) {
			ev.Answer.Code = code
		}
	}
	return ev
}

func (s *story) Propose(Instant, string) (micros, highest uint64) { return 100, 0 }
func (s *story) NextTicket(Instant) uint64                        { return 200 }

func (s *story) step(ev Event) {
	for _, e := range s.Step(s.now, &ev, nil) {
		switch what := effectNames[e.Kind]; {
		case e.Kind == EffectSend:
			s.write(e.Msg)
		case e.Kind == EffectReady:
			defer s.step(Event{Kind: EventStartRound, Blocked: s.bars})
		case e.Kind == EffectWon:
			s.say("won with token %d", s.Token())
		case e.Kind == EffectRoundLost:
			s.say("round lost: %s", describe(s.Verdict()))
		case e.Kind == EffectWaiting && s.Position() >= 0:
			s.say("waits behind %d", s.Position())
		case e.Kind == EffectVanished:
			s.say("vanished from %c", 'A'+e.Msg.Node)
		case e.Kind == EffectReclaimed:
			s.say("reclaimed on %c", 'A'+e.Msg.Node)
		case e.Kind == EffectLost, e.Kind == EffectReleased:
			s.say("%s%s", what, endingNames[s.Ending()])
		default:
			s.say("%s", what)
		}
	}
}

// write sends an ask that is still wanted. The same operation for several nodes is told in one line.
func (s *story) write(ask Message) {
	if !s.Wants(s.now, &ask) {
		s.step(Event{Kind: EventFailed, Msg: ask, Fault: &Fault{Kind: FaultUnwanted}})
		return
	}
	op := s.BuildOp(s.now, &ask, s)
	s.open = append(s.open, Event{Msg: ask, Sent: s.now})
	text := op.Kind.String()
	for _, id := range []string{op.ID, op.NewID} {
		if id != "" {
			text += " #" + id[31:]
		}
	}
	switch {
	case op.Token != 0:
		text += fmt.Sprint(" token=", op.Token)
	case op.Ticket != 0:
		text += fmt.Sprint(" ticket=", op.Ticket)
	case op.Place != "":
		text += " place"
	}
	if s.keepsExpiry && op.Kind != protocol.Release {
		text += fmt.Sprint(" ttl=", time.Duration(op.TTL)*time.Millisecond)
	}
	if text += " -> "; len(s.told) == 0 || !strings.HasPrefix(s.told[len(s.told)-1], text) {
		s.say("%s", text)
	}
	s.told[len(s.told)-1] += string(rune('A' + ask.Node))
}

func (s *story) say(format string, args ...any) {
	s.told = append(s.told, fmt.Sprintf(format, args...))
}

// describe names the fields of a verdict that are set.
func describe(v Verdict) string {
	set := []string{reasonNames[v.Reason]}
	v.Reason, v.Outcomes, v.Fault = 0, nil, nil
	for field, value := range reflect.ValueOf(v).Fields() {
		switch name := strings.ToLower(field.Name); {
		case value.IsZero():
		case value.Kind() == reflect.Bool:
			set = append(set, name)
		default:
			set = append(set, fmt.Sprintf("%s=%v", name, value))
		}
	}
	return strings.Join(set, " ")
}
