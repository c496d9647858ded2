package client

import (
	"strconv"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestCallersShareAFlight(t *testing.T) {
	r := newRig(t, 0)
	a, b := r.hold("a", 0), r.hold("b", 0)
	r.begin("c")
	r.Do(r.now, a, EventRelease)
	r.Do(r.now, r.begin("cancelled before it is written"), EventCancel)
	r.begin("d")
	r.Do(r.now, b, EventExtend)
	r.land(r.take(0, "extend release 2*acquire"))
	if r.take(0, ""); r.Busy() {
		t.Error("the client is busy although all is answered")
	}
}

func TestRoundsAreBounded(t *testing.T) {
	r := newRig(t, 0)
	r.begin("first")
	f := r.take(0, "acquire")
	for i := range maxRounds - 1 {
		r.begin(strconv.Itoa(i))
	}
	next, last := r.begin("next"), r.begin("last")
	if !next.Queued() {
		t.Error("a round too many has begun")
	}
	if r.land(f); next.Queued() || !last.Queued() {
		t.Errorf("after one round has ended: next is queued %t, last %t", next.Queued(), last.Queued())
	}
}

func TestFlightsAreBoundedAndExtensionsPassTheRest(t *testing.T) {
	r := newRig(t, 0)
	a, full := r.hold("a", 0), strconv.Itoa(maxOthers)+"*acquire"
	for i := range maxRounds {
		r.begin(strconv.Itoa(i))
	}
	first := r.take(0, full)
	for range minInFlight - 1 {
		r.take(0, full)
	}
	r.take(0, "")
	r.Do(r.now, a, EventExtend)
	r.land(first)
	r.take(0, "extend "+full)
}

func TestSilentNodeGetsOnlyReleases(t *testing.T) {
	r := newRig(t, 0, 0, 0)
	a := r.hold("a", 0, 1)
	owed := r.take(2, "acquire")
	if r.pass(rigTimeout - 1); !r.Busy() {
		t.Error("the node is not waited for")
	}
	if r.pass(1); r.Busy() || a.Outcome(2).Fault.Kind != FaultTimeout {
		t.Errorf("after the timeout: busy %t, %+v", r.Busy(), a.Outcome(2))
	}
	r.hold("b", 0, 1)
	r.Do(r.now, a, EventRelease)
	r.take(2, "release")
	r.land(owed)
	r.take(2, "acquire")
}

func TestNodeThatStillAnswersIsNotSilent(t *testing.T) {
	r := newRig(t, 0)
	r.begin("a")
	first := r.take(0, "acquire")
	b := r.begin("b")
	for _, f := range []*Batch{first, r.take(0, "acquire")} {
		r.pass(rigTimeout - 1)
		r.land(f)
	}
	if !b.Held() {
		t.Errorf("the second caller has %+v", b.Outcome(0).Fault)
	}
}

func TestReleaseIsRepeatedUntilTheKeyHasExpired(t *testing.T) {
	r := newRig(t, 0)
	a := r.hold("a", 0)
	r.Do(r.now, a, EventRelease)
	for i := 0; a.MayRemain(r.now); i++ {
		r.HandleFailure(r.now, r.take(0, "release"), &Fault{Kind: FaultDown}, true)
		if r.Busy() != (i < awaitedRetries) {
			t.Errorf("after failure %d: busy %t", i, r.Busy())
		}
		r.greet(0)
		r.pass(firstRetryDelay<<min(i, awaitedRetries) - 1)
		r.take(0, "")
		r.pass(1)
	}
	if r.take(0, ""); r.now.Sub(origin) < a.Request().TTL || a.Ending() != EndingUnconfirmed {
		t.Errorf("given up after %v, with ending %d", r.now.Sub(origin), a.Ending())
	}
}

func TestFrameOnABrokenConnectionIsReleasedTwice(t *testing.T) {
	r := newRig(t, 0)
	a := r.begin("a")
	r.HandleFailure(r.now, r.take(0, "acquire"), &Fault{Kind: FaultDown}, true)
	r.Do(r.now, a, EventCancel)
	r.take(0, "")
	r.greet(0)
	r.land(r.take(0, "release"))
	r.pass(straggleFor)
	if op := r.take(0, "release").Call.Ops[0]; op.ID != a.ID() {
		t.Errorf("the second release is %+v", op)
	}
}

func TestGrantIsNoVoteUnlessTheReplyIsSound(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*protocol.Reply)
		want   FaultKind
	}{
		"no guard":              {func(r *protocol.Reply) { r.Guard = "" }, FaultChanged},
		"another floor":         {func(r *protocol.Reply) { r.Guard = "life:7|conf" }, FaultChanged},
		"another configuration": {func(r *protocol.Reply) { r.Guard = "life:0|other" }, FaultChanged},
		"a quarantine":          {func(r *protocol.Reply) { r.Guard = "quarantine:life:1:0|conf" }, FaultChanged},
		"another life":          {func(r *protocol.Reply) { r.Life = "other" }, FaultChanged},
		"a replica":             {func(r *protocol.Reply) { r.Life = "" }, FaultChanged},
		"no time":               {func(r *protocol.Reply) { r.Time = 0 }, FaultChanged},
		"the clock leapt":       {func(r *protocol.Reply) { r.Time += 1e6 }, FaultClockMoved},
		"the clock went back":   {func(r *protocol.Reply) { r.Time -= 1e6 }, FaultClockMoved},
		"the counter went back": {func(r *protocol.Reply) { r.Answers[0].Counter-- }, FaultRolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 0)
			r.hold("a", 0)
			a := r.begin("a")
			r.land(r.take(0, "acquire"), test.change)
			r.greet(0)
			r.take(0, "release") // and never the frame again
			if f := a.Outcome(0).Fault; a.Held() || f == nil || f.Kind != test.want || r.wentBack != (test.want == FaultRolledBack) {
				t.Errorf("held %t, fault %+v, went back %t", a.Held(), f, r.wentBack)
			}
		})
	}
}

func TestAnswerUnderWayDoesNotCountAfterDistrust(t *testing.T) {
	r := newRig(t, 0)
	a := r.begin("a")
	f := r.take(0, "acquire")
	r.Distrust(r.now, 0)
	if r.land(f); a.Held() {
		t.Error("the lease is held")
	}
}

func TestLeaseEndsByTheClockOfEachNode(t *testing.T) {
	const late = 80 * time.Millisecond
	r := newRig(t, time.Hour)
	a := r.begin("a")
	f, ttl := r.take(0, "acquire"), a.Request().TTL
	if got, want := f.Call.Ops[0].Expires, clockAt(r.now, time.Hour+ttl)/1000; got != want {
		t.Errorf("the key expires at %d, want %d", got, want)
	}
	r.pass(late)
	if r.land(f); a.ValidUntil() != origin.Add(ttl-late-drift.Margin(ttl)) {
		t.Errorf("a frame that was read %v late is valid until %v", late, a.ValidUntil().Sub(origin))
	}
}

func TestProposalsFollowTheMajorityOfClocks(t *testing.T) {
	r := newRig(t, 24*time.Hour, time.Hour, -time.Hour)
	for i := range int64(3) { // callers of one microsecond get different numbers
		if got, _ := r.Propose(r.now, "a"); int64(got) != clockAt(r.now, time.Hour)+i {
			t.Errorf("proposal %d is %d µs ahead", i, int64(got)-r.Wall())
		}
	}
	r.Refuse(r.now, 1, false)
	r.Refuse(r.now, 2, false)
	if got, _ := r.Propose(r.now, "a"); int64(got) != r.Wall() {
		t.Errorf("one clock of three has put the proposal %d µs ahead", int64(got)-r.Wall())
	}
}

// A new process proposes its first token when it knows one clock. That one and its own may both be ahead.
func TestAnEarlyProposalDoesNotDelayATicket(t *testing.T) {
	r := newRig(t, 0, -time.Second, -time.Second)
	r.Refuse(r.now, 1, false)
	r.Refuse(r.now, 2, false)
	r.Propose(r.now, "a")
	r.greet(1)
	r.greet(2)
	for i := range int64(3) { // callers of one microsecond keep their order
		if ahead := int64(r.NextTicket(r.now)) - clockAt(r.now, -time.Second); ahead != i {
			t.Errorf("ticket %d is %d µs ahead of the majority's time", i, ahead)
		}
	}
}

func TestProposalsAreAboveWhatWasSeen(t *testing.T) {
	const high = protocol.MaxExact - 10
	r := newRig(t, 0)
	r.begin("a")
	r.land(r.take(0, "acquire"), func(r *protocol.Reply) { r.Answers[0].Counter = high })
	r.land(r.take(0, "raise"))
	if same, other := r.hold("a", 0).Token(), r.hold("b", 0).Token(); same != high+2 || other >= high {
		t.Errorf("after token %d the name has %d, and one of another shard %d", high+1, same, other)
	}
	for _, floor := range []uint64{high + 5, protocol.MaxExact - 1} {
		r.Admit(r.now, 0, NodeInfo{Guard: protocol.Guard{Life: "life", Floor: floor, Conf: "conf"}.String()})
		r.begin("c")
		if got := r.take(0, "acquire").Call.Ops[0].Token; got != min(floor+1, protocol.MaxExact-1) {
			t.Errorf("over a floor of %d the proposal is %d", floor, got)
		}
	}
}

func TestOnlyTheFirstWaiterEntersAgain(t *testing.T) {
	r := newRig(t, 0)
	first := r.begin("a")
	r.land(r.take(0, "acquire"), func(r *protocol.Reply) { r.Answers[0].Code = protocol.Refused })
	r.land(r.take(0, "release"))
	r.begin("a")
	r.begin("a")
	r.land(r.take(0, "3*enter"))
	r.pass(heartbeatInterval)
	// The others enter only if the node has taken the process for dead.
	r.land(r.take(0, "enter"), func(r *protocol.Reply) { r.Answers[0].Lapsed = true })
	r.land(r.take(0, "2*enter"))
	r.Do(r.now, first, EventCancel)
	r.land(r.take(0, "release"))
	r.pass(heartbeatInterval)
	r.take(0, "enter")
}

func TestPlaceThatNobodyNeedsIsLeft(t *testing.T) {
	r := newRig(t, 0)
	r.HandleWake(r.now, 0, protocol.Wake{Name: "a", Place: "gone"})
	if op := r.take(0, "release").Call.Ops[0]; op.Name != "a" || op.Place != "gone" || op.ID != "" {
		t.Errorf("the release is %+v", op)
	}
}

func TestClosedClientOnlyReleases(t *testing.T) {
	r := newRig(t, 0)
	a, b := r.hold("a", 0), r.begin("b")
	f := r.take(0, "acquire")
	r.Close(r.now)
	r.land(f)
	r.Do(r.now, a, EventExtend)
	r.Do(r.now, a, EventRelease)
	r.take(0, "2*release")
	r.Shutdown(r.now)
	if b.Held() || !b.MayRemain(r.now) || a.Ending() != EndingUnconfirmed || r.Busy() || r.Due() != 0 {
		t.Errorf("held %t, may remain %t, ending %d, busy %t, due %d", b.Held(), b.MayRemain(r.now), a.Ending(), r.Busy(), r.Due())
	}
}
