package client

import (
	"reflect"
	"time"

	"example.com/redlock"
)

// setClockAhead makes an unused Locker on Redis behave as if it ran on another machine, whose wall clock is ahead by d.
// It writes a private field, because no option sets the clock, and clockshim cannot reach that of a Go program.
func setClockAhead(lk *redlock.Locker, d time.Duration) {
	field := reflect.ValueOf(lk).Elem().FieldByName("backend").Elem().Elem().FieldByName("wall")
	// A time without a monotonic reading also hides this machine's boot id and uptime: see hostclock.Read.
	wall := func() time.Time { return time.Now().Add(d).Round(0) }
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(wall))
}
