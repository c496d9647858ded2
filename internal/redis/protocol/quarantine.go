package protocol

import "time"

// Watch reports how long a client has watched a quarantine, and lifts the quarantine once that is long
// enough.
type Watch struct {
	Keys Keyspace
	// Guard is the complete guard of the quarantine, as the client knows it.
	Guard string
	// Credit is how many milliseconds the client knows the quarantine to have lasted at least. The node keeps
	// the largest credit.
	Credit int64
	// Stamp, unless empty, is kept for as long as the quarantine lasts. It is stored only if the node
	// still has OldStamp, because any client's stamp will do, and each write makes other clients' swaps fail.
	Stamp, OldStamp string
	// Lift ends the quarantine if the credit has reached Need. From then on the
	// node shows its configuration, or Conf if it has none, and gives out no
	// number up to Floor, which may rest on a clock. Its floor rises, at least to
	// its own highest number.
	Lift    bool
	Need    int64
	Conf    string
	Floor   uint64
	ByClock bool
	// Unrestored (with ByClock) is true if too few other nodes could restore the minimum holds that the node may have
	// lost. The node then stores the time of the loss, for HelloReply.LostAgo.
	Unrestored bool
	// LostAgo, unless 0, is the smallest HelloReply.LostAgo of the other nodes. The node cannot restore what they have lost.
	LostAgo time.Duration
}

// WatchReply is a node's reply to a Watch.
type WatchReply struct {
	Time int64
	// Known is true if the node shows the guard that the client named, or did
	// until it was lifted; if not, nothing was done.
	Known  bool
	Lifted bool
	// Loss is as in HelloReply.
	Loss Loss
	// Credit that the quarantine has now. Added is how much of it comes from this report.
	Credit, Added int64
}

// Tokens asks for the largest number that a node has given out under any name.
type Tokens struct {
	Keys Keyspace
	// Guard is what the node must show to vote.
	Guard string
}

// TokensReply is a node's reply to Tokens.
type TokensReply struct {
	Time int64
	// Voting is true if the node shows the guard and may grant.
	Voting bool
	// Highest is the largest number given out, or the floor if that is larger.
	Highest uint64
	// ByClock is true if the node's counters began, after a loss, at its clock.
	ByClock bool
}
