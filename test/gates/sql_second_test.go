//go:build linux

package gates

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/test/internal/fixture"
)

var errSoldOut = errors.New("sold out")

// The work's changes are undone even if it made them before Open, against the rule.
func TestFailedWorkKeepsTheGatesThatItHasOpened(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for i, writesFirst := range []bool{false, true, false, true} {
			token := fence.Token(10 * (i + 1))
			claims := map[string]fence.Claim{"stock": exclusive(token), "pears": exclusive(token), fmt.Sprint("new ", i): shared(token)}
			err := d.do(ctx, "stock", exclusive(token), func(tx transaction) error {
				if writesFirst {
					fixture.Must(t, tx.exec(d.set, "lost"))
				}
				for range 2 {
					for resource, c := range claims {
						fixture.Must(t, tx.open(resource, c))
					}
				}
				fixture.Must(t, tx.exec(d.set, "lost too"))
				_ = tx.exec("INSERT INTO nowhere VALUES (1)") // PostgreSQL now accepts only a rollback
				return errSoldOut
			})
			if err != errSoldOut {
				t.Errorf("call %d: got error %v, want the function's own", i, err)
			}
			for resource := range claims {
				if err := d.do(ctx, resource, exclusive(token-1), noWork); !errors.Is(err, fence.ErrStale) {
					t.Errorf("call %d: the late holder of %q got error %v, want fence.ErrStale", i, resource, err)
				}
			}
			d.wantAppended(t, 0)
		}
	})
}

// failBeforeLateHolder runs work that opens the gate of pears with token 34, and fails once token 33 waits there.
func (d database) failBeforeLateHolder(t *testing.T, first func(transaction) error) (own, late error) {
	ctx, done := bounded(t), make(chan error, 1)
	own = d.do(ctx, "stock", exclusive(5), func(tx transaction) error {
		fixture.Must(t, errors.Join(first(tx), tx.open("plums", exclusive(7)), tx.open("pears", exclusive(34))))
		go func() { done <- d.do(ctx, "pears", exclusive(33), noWork) }()
		if d.name == postgresKind.name {
			d.awaitWaiter(t)
		} else if d.name != "sqlite" {
			d.awaitWaiters(t, 1)
		}
		return errSoldOut
	})
	return own, <-done
}

func TestLateHolderThatWaitsAtASecondGateIsRefused(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		fixture.Must(t, d.do(bounded(t), "pears", exclusive(33), noWork))
		if own, late := d.failBeforeLateHolder(t, noWork); own != errSoldOut || !errors.Is(late, fence.ErrStale) {
			t.Errorf("got error %v, and %v for the late holder; want the function's own and fence.ErrStale", own, late)
		}
	})
}

// Only InnoDB with a new row, and PostgreSQL after an early write, unlock the row.
func TestDoReportsALateHolderThatGotThroughASecondGate(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		for _, writesFirst := range []bool{false, true} {
			d.exec(t, "DELETE FROM redlock_gate")
			own, late := d.failBeforeLateHolder(t, func(tx transaction) error {
				if writesFirst {
					return tx.exec(d.set, "lost")
				}
				return nil
			})
			t.Logf("with an early write: %v: got error %v, and %v for the late holder", writesFirst, own, late)
			unlocks := strings.HasPrefix(d.name, "m") || d.name == postgresKind.name && writesFirst
			if !errors.Is(own, errSoldOut) || late == nil && (own == errSoldOut || !unlocks) {
				t.Error("the late holder got in")
			}
			d.wantAppended(t, 0)
		}
	})
}

func TestDoReportsAFailedOpenOnce(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		fixture.Must(t, d.do(ctx, "pears", exclusive(34), noWork))
		for name, result := range map[string]func(error) error{
			"returned": func(err error) error { return err },
			"ignored":  func(error) error { return nil },
			"replaced": func(error) error { return errSoldOut },
		} {
			err := d.do(ctx, "stock", exclusive(5), func(tx transaction) error { return result(tx.open("pears", exclusive(33))) })
			if text := fmt.Sprint(err); !errors.Is(err, fence.ErrStale) || strings.Count(text, "stale") != 1 || strings.Contains(text, "keep open") {
				t.Errorf("%s: got error %v, want the refusal and nothing else from the gate", name, err)
			}
		}
	})
}

// The pool gives the connection of a work function whose transaction has ended to another transaction.
func TestOpenIgnoresTheWorkOfAnEndedTransaction(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		_ = d.do(ctx, "stock", exclusive(5), func(ended transaction) error {
			fixture.Must(t, ended.rollback())
			tx, err := d.beginTx(ctx)
			fixture.Must(t, err)
			fixture.Must(t, errors.Join(tx.open("pears", exclusive(34)), tx.commit()))
			return nil
		})
	})
}
