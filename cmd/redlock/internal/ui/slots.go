package ui

import (
	"errors"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// SlotsText is "1 slot", "2 slots" and so on.
func SlotsText(n int) string {
	if n == 1 {
		return "1 slot"
	}
	return fmt.Sprintf("%d slots", n)
}

// SlotError rewords err, which may be about any lock of a semaphore with n slots. The user knows only its name.
func SlotError(name string, n int, err error) error {
	if exit.IsHeld(err) {
		return noSlotError{name, n}
	}
	failed, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok || errors.Is(err, redlock.ErrForeignKey) { // the user needs the exact key to fix this
		return err
	}
	renamed := *failed
	renamed.Name = name
	return &renamed
}

// noSlotError is the ErrHeld of a semaphore.
type noSlotError struct {
	name  string
	slots int
}

func (e noSlotError) Error() string {
	return fmt.Sprintf("%s has no free slot (of %d)", Printable(e.name), e.slots)
}

func (e noSlotError) Unwrap() error { return redlock.ErrHeld }

func isNoSlot(err error) bool {
	_, ok := errors.AsType[noSlotError](err)
	return ok
}
