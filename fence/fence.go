// Package fence defines fencing tokens and the rule by which a gate checks them. A gate protects a
// resource from late writes: it remembers the highest token that it has seen, and refuses older
// tokens.
//
// The subpackages memgate, sqlgate, httpgate, redisgate and filegate provide gates for common
// resources, and [example.com/redlock/postgres/pgxgate] is the gate for pgx. See docs/gates.md for an
// introduction.
package fence

import "strconv"

// Token is the fencing token of a lease. If one Acquire returns before another is called for the same
// lock, the later lease has the larger token. The tokens of a lock are unique, except that
// simultaneous readers may get the same token. Zero is not a valid token.
//
// Open the resource's gate with the token before you read anything. From then on the gate refuses
// older tokens, which stops a holder that was suspended until after its lease expired. Martin
// Kleppmann's "How to do distributed locking" (2016) explains why a lease alone is not enough.
type Token uint64

// MaxToken is the largest valid token, about 9e15. Redis nodes count in Lua numbers, which are exact
// only below 2^53.
const MaxToken Token = 1<<53 - 1

// String returns the token in decimal digits.
func (t Token) String() string { return strconv.FormatUint(uint64(t), 10) }

// Plus returns t + offset. Use it after moving a lock to a store that issues smaller tokens, so that
// the gate accepts the new holders and still refuses late holders from the old store. See
// docs/gates.md for the steps.
//
// All holders, exclusive or shared, must add the same offset, because a client without it is refused
// once a client with it has opened the gate. Only the gate sees the offset: status output, handles,
// logs and REDLOCK_FENCES show the store's own tokens.
//
// An offset that is larger than necessary is safe, so any number above all of the old store's tokens
// works for every lock. Redis and PostgreSQL tokens follow the microseconds since 1970, and stay below
// 2e15 until 2033. Tokens start near 1 on etcd, and near 1 or 2^32 on ZooKeeper.
//
// If t is invalid or the sum exceeds MaxToken, Plus returns zero, which every gate refuses.
func (t Token) Plus(offset uint64) Token {
	if !t.Valid() || offset > uint64(MaxToken-t) {
		return 0
	}
	return t + Token(offset)
}
