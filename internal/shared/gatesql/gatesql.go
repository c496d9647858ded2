// Package gatesql has what sqlgate and pgxgate share, and needs no driver.
package gatesql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/sqltx"
)

// LimitFrozen makes PostgreSQL end a holder that freezes in this transaction. The settings end with the transaction, so they leave
// nothing behind in a pool or in PgBouncer. It replaces only the server's default, and Amazon RDS's default of a day.
const LimitFrozen = `SELECT count(set_config(name, '30s', true))
	FROM (VALUES ('idle_in_transaction_session_timeout'), ('tcp_user_timeout')) AS limits (name)
	WHERE current_setting(name, true) IN ('0', '1d')`

// CheckToken returns fence.ErrBadToken if no lease can have c's token.
func CheckToken(c fence.Claim) error {
	if !c.Token.Valid() {
		return fmt.Errorf("%w: %v", fence.ErrBadToken, c)
	}
	return nil
}

// NameResource adds the resource's name to err if that is a *fence.StaleError.
func NameResource(err error, resource string) error {
	if stale, ok := errors.AsType[*fence.StaleError](err); ok {
		stale.Resource = resource
	}
	return err
}

// ExplainWait explains an error from a statement that locks the gate's row, if ctx or a time limit has ended its wait. The caller
// sets timedOut if it recognises the limit of a database other than PostgreSQL.
func ExplainWait(ctx context.Context, err error, began time.Time, timedOut bool) error {
	const lockNotAvailable, queryCanceled = "55P03", "57014"
	ended, state := ContextError(ctx), sqltx.State(err)
	if ended != nil || timedOut || state == lockNotAvailable || state == queryCanceled || errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("waited %v for the gate's row, so an earlier holder may still be inside the gate: %w",
			time.Since(began).Round(time.Millisecond), cmp.Or(ended, err))
	}
	return err
}

// ContextError is like ctx.Err, but does not lag behind a driver that has put the deadline on its socket. Such a driver, and
// lib/pq, report the end of the context in their own words.
func ContextError(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return cmp.Or(ctx.Err(), context.DeadlineExceeded)
	}
	return ctx.Err()
}

// The savepoint keeps the gate open if work fails. This holder may already have read data, so an older holder must not be
// admitted before its next transaction.
const (
	SetSavepoint        = "SAVEPOINT redlock_gate"
	ReleaseSavepoint    = "RELEASE SAVEPOINT redlock_gate"
	RollbackToSavepoint = "ROLLBACK TO SAVEPOINT redlock_gate"
)

// Openings records what becomes of the gates that a work function opens.
type Openings struct {
	Failed  error     // from the first Open that failed, and thus ended the transaction
	unsaved []opening // those that a rollback to the savepoint undoes
}

type opening struct {
	resource string
	open     Opener
	count    int64 // is the same after a repetition, unless another holder came between
}

// Opener opens a gate, and returns how often that gate has been opened.
type Opener func(context.Context) (count int64, err error)

// AddUnsaved records an opening that a rollback to the savepoint would undo, and how to repeat it.
func (o *Openings) AddUnsaved(resource string, count int64, again Opener) {
	o.unsaved = append(o.unsaved, opening{resource, again, count})
}

// Repeat opens the gates again after the rollback to the savepoint. own is the resource of Do, whose row has stayed locked.
func (o *Openings) Repeat(ctx context.Context, own string) error {
	locked := map[string]bool{own: true}
	for _, s := range o.unsaved {
		count, err := s.open(ctx)
		if err != nil {
			return err
		}
		if !locked[s.resource] && count != s.count {
			return fmt.Errorf("another holder has passed the gate of %q", s.resource)
		}
		locked[s.resource] = true
	}
	return nil
}

// Outcome takes the result of the work function. If an Open has ended the transaction, err includes its error and is final.
func (o *Openings) Outcome(result error) (ended bool, err error) {
	switch {
	case o.Failed == nil || errors.Is(result, o.Failed):
		return o.Failed != nil, result
	case result == nil:
		return true, o.Failed
	}
	return true, fmt.Errorf("%w (%w)", result, o.Failed)
}

// NotKeptOpen returns the error of a work function, together with the reason why the gates could not be kept open.
func NotKeptOpen(err, reason error) error {
	if errors.Is(reason, fence.ErrUnknownOutcome) {
		reason = errors.New(reason.Error()) // not wrapped, because the work is undone whatever became of the tokens
	}
	return fmt.Errorf("%w (%w)", err, reason)
}
