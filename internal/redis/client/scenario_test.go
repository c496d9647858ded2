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

// scenario drives one Attempt with text commands, acting as its nodes, its Machine and its caller. The
// nodes are A, B, C and so on. Each command may begin with "at 5ms".
//
//	begin nodes=5 nowait C=quarantined   a new attempt; C gets no frames
//	AB acquire granted highest=7         the outcome of the oldest unanswered message of that kind
//	A extend done newest                 of the newest; with "late", of one that has failed
//	A wakes, A jumps                     the node wakes the caller, or its clock jumps
//	A reconnects                         its connection was replaced; needs "begin besteffort"
//	A reenter                            the node may have lost the caller's place
//	first                                the caller becomes the first waiter of its process
//	localrelease                         the holder, of the same process, has sent its release
//	due                                  the time moves to Due
//	cancel, extend, release, move, ...   see events
//
// An attempt has three nodes and a TTL of 10 s, of which half must be left. It proposes 100.
// Its ids are shown by their last digit, which is f for the id of a handle.
type scenario struct {
	*Attempt
	t       *testing.T
	now     Instant
	blocked []*Fault
	// open has the unanswered messages, each with its Sent and AfterFailure.
	open   []Event
	output []string
}

// origin is when a scenario begins.
const origin = Instant(time.Hour)

var (
	events = map[string]EventKind{
		"wakes": EventWoken, "reenter": EventReenter, "jumps": EventDistrusted, "reconnects": EventReconnected,
		"first": EventFirstInProcess, "localrelease": EventLocalRelease, "due": EventTimer, "cancel": EventCancel,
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

func runScenario(t *testing.T, commands ...string) *scenario {
	s := &scenario{t: t}
	for _, command := range commands {
		s.do(command)
	}
	return s
}

// options are the words of a command that have not been used.
type options map[string]string

func (o options) text(key, fallback string) string {
	defer delete(o, key)
	return cmp.Or(o[key], fallback)
}

func (o options) has(key string) bool { return o.text(key, "") != "" }

func (o options) number(key string, fallback int) int {
	return must(strconv.Atoi(o.text(key, strconv.Itoa(fallback))))
}

func (o options) duration(key string, fallback time.Duration) time.Duration {
	return must(time.ParseDuration(o.text(key, fallback.String())))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// do runs a command, and returns its output.
func (s *scenario) do(command string) string {
	words, nodes := strings.Fields(command), "A"
	if words[0] == "at" {
		s.now, words = origin.Add(must(time.ParseDuration(words[1]))), words[2:]
	}
	if words[0] == strings.ToUpper(words[0]) {
		nodes, words = words[0], words[1:]
	} else if words[0] == "due" {
		s.now = s.Due()
	}
	s.output = nil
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
		s.printf("valid until %v", s.ValidUntil().Sub(origin))
	}
	if due := s.Due(); due != 0 && due != s.ValidUntil() {
		s.printf("due at %v", due.Sub(origin).Round(time.Microsecond))
	}
	return cmp.Or(strings.Join(s.output, "\n"), "nothing")
}

func (s *scenario) begin(o options) {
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
	*s = scenario{Attempt: NewAttempt(cfg, r), t: s.t, now: origin, blocked: make([]*Fault, nodes)}
	for i := range s.blocked {
		if why := o.text(string(rune('A'+i)), ""); why != "" {
			s.blocked[i] = &Fault{Kind: faults[why], Left: time.Duration(i) * time.Minute}
		}
	}
	s.step(Event{Kind: EventBegin, LocalWaiters: o.has("localwaiters"), HandedOver: o.has("handedover")})
}

func (s *scenario) outcome(node int, kind string, o options) Event {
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
		Queued: o.has("queued"), Kept: o.has("kept"), Traced: o.has("traced"), Ahead: o.number("ahead", 0), Holder: o.text("by", ""),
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

func (s *scenario) Propose(Instant, string) Proposal { return Proposal{micros: 100} }
func (s *scenario) NextTicket(Instant) uint64        { return 200 }

func (s *scenario) step(ev Event) {
	for _, e := range s.Step(s.now, &ev, nil) {
		switch what := effectNames[e.Kind]; {
		case e.Kind == EffectSend:
			s.write(e.Msg)
		case e.Kind == EffectReady:
			defer s.step(Event{Kind: EventStartRound, Blocked: s.blocked})
		case e.Kind == EffectWon:
			s.printf("won with token %d", s.Token())
		case e.Kind == EffectRoundLost:
			s.printf("round lost: %s", describe(s.Verdict()))
		case e.Kind == EffectWaiting && s.Position() >= 0:
			s.printf("waits behind %d", s.Position())
		case e.Kind == EffectVanished:
			s.printf("vanished from %c", 'A'+e.Msg.Node)
		case e.Kind == EffectReclaimed:
			s.printf("reclaimed on %c", 'A'+e.Msg.Node)
		case e.Kind == EffectLost, e.Kind == EffectReleased:
			s.printf("%s%s", what, endingNames[s.Ending()])
		default:
			s.printf("%s", what)
		}
	}
}

// write sends a message if it is still wanted. The same operation for several nodes is printed on one line.
func (s *scenario) write(msg Message) {
	if !s.Wants(s.now, &msg) {
		s.step(Event{Kind: EventFailed, Msg: msg, Fault: &Fault{Kind: FaultUnwanted}})
		return
	}
	op := s.BuildOp(s.now, &msg, s)
	s.open = append(s.open, Event{Msg: msg, Sent: s.now})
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
	if text += " -> "; len(s.output) == 0 || !strings.HasPrefix(s.output[len(s.output)-1], text) {
		s.printf("%s", text)
	}
	s.output[len(s.output)-1] += string(rune('A' + msg.Node))
}

func (s *scenario) printf(format string, args ...any) {
	s.output = append(s.output, fmt.Sprintf(format, args...))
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
