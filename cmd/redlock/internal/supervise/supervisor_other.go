//go:build !unix

package supervise

import "errors"

// Available reports whether commands can be supervised on this system. Without process groups and
// signals a command could not be stopped in time.
const Available = false

// Supervisor does not exist on this system.
type Supervisor struct{}

// Start fails on this system.
func Start(Job) (*Supervisor, error) { return nil, errors.ErrUnsupported }

// Wait fails on this system.
func (*Supervisor) Wait() (code int, err error) { return 0, errors.ErrUnsupported }

// AllGone reports true: nothing was started.
func (*Supervisor) AllGone() bool { return true }

// Close does nothing.
func (*Supervisor) Close() {}

// Exec fails on this system.
func Exec(path string, args, env []string) error { return errors.ErrUnsupported }

// RunGuardian returns at once: there are no guardians on this system.
func RunGuardian([]string) {}

// RunWitness returns at once: there are no witnesses on this system.
func RunWitness([]string) {}

// Keyboard does nothing on this system.
type Keyboard struct{}

// WatchKeyboard returns nil.
func WatchKeyboard(nested bool) *Keyboard { return nil }

// Pressed reports false.
func (*Keyboard) Pressed() bool { return false }

// Finish does nothing.
func (*Keyboard) Finish() {}

// ReapChildren does nothing: there are no zombies on this system.
func ReapChildren() {}
