package client

// EffectKind says what an attempt wants done, or has to report.
type EffectKind uint8

// The Machine carries out these effects itself.
const (
	// EffectSend sends Msg to its node. Each message gets an EventAnswered or an EventFailed.
	EffectSend EffectKind = 1 + iota
	// EffectReady asks for an EventStartRound.
	EffectReady
	// EffectWithdrew means that the caller has left the queue because it is unreachable or waiting cannot succeed.
	EffectWithdrew
)

// The Machine passes these effects to Host.Notify, for the caller.
const (
	// EffectWon means that the lease is held.
	EffectWon EffectKind = EffectWithdrew + 1 + iota
	// EffectRoundLost means that a round outside the queue was lost. The Verdict says why.
	EffectRoundLost
	// EffectWaiting means that the caller is still waiting, and has progress to report.
	EffectWaiting
	// EffectGaveUp means that no further round will be made. The Verdict says why.
	EffectGaveUp
	// EffectLeftQueue follows an EventCancel in the queue, once every node has answered or timed out.
	EffectLeftQueue
	// EffectExtended ends a renewal that a quorum has confirmed.
	EffectExtended
	// EffectNotExtended ends a renewal that cannot reach a quorum. The lease lasts until ValidUntil.
	EffectNotExtended
	// EffectVanished means that Msg.Node lost the lease before it could have expired.
	EffectVanished
	// EffectLost means that the lease has ended without a release. Ending says why.
	EffectLost
	// EffectReleased means that the release is decided. Ending is zero if all went well.
	EffectReleased
	// EffectMoved means that a takeover may now continue the lease by its ID.
	EffectMoved
	// EffectReclaimed means that Msg.Node had lost the lease, and has it again.
	EffectReclaimed
)

// Effect is one result of Attempt.Step.
type Effect struct {
	Kind EffectKind
	Msg  Message
}

func (a *Attempt) emit(k EffectKind) { a.effects = append(a.effects, Effect{Kind: k}) }
