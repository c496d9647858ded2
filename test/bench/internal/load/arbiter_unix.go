//go:build unix

package load

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// arbiter counts holders of each item, and keeps the last one's token, over
// all processes, in memory that they share: the page of one file.
//
// A holder comes in after Lock has returned and goes out before it calls
// Unlock. Each is one atomic addition, so all of them happen in one order
// that every process agrees on, and no clock is needed: whoever comes in and
// finds that it is not alone overlaps with another holder, for certain; and of
// any two holders whose times have a moment in common, the later one finds the
// earlier.
type arbiter struct {
	page  []byte
	items *[maxItems]itemState
	// holders is how many may be inside at once.
	holders int64
}

type itemState struct {
	inside atomic.Int64
	last   atomic.Uint64 // token
}

// maxItems is how many itemStates fit into the smallest page.
const maxItems = 256

// newArbiterFile makes the file that arbiters open.
func newArbiterFile() (string, error) {
	f, err := os.CreateTemp("", "redlock-bench-")
	if err != nil {
		return "", err
	}
	err = f.Truncate(int64(os.Getpagesize()))
	if closed := f.Close(); err == nil {
		err = closed
	}
	return f.Name(), err
}

func openArbiter(path string, holders int) (*arbiter, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // the mapping stays
	page, err := syscall.Mmap(int(f.Fd()), 0, os.Getpagesize(), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	// The kernel hands out whole pages, so the counters are aligned.
	return &arbiter{page, (*[maxItems]itemState)(unsafe.Pointer(&page[0])), int64(holders)}, nil
}

// enter tells whether too many are inside now.
func (a *arbiter) enter(item int) bool { return a.items[item].inside.Add(1) > a.holders }

// inOrder tells whether the token of a holder who has come in is larger than the last
// one's. A token of 0 is none.
func (a *arbiter) inOrder(item int, token uint64) bool {
	return token == 0 || a.items[item].last.Swap(token) < token
}

func (a *arbiter) leave(item int) { a.items[item].inside.Add(-1) }

func (a *arbiter) close() error { return syscall.Munmap(a.page) }
