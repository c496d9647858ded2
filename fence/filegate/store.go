package filegate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"

	"example.com/redlock/fence"
)

// turnSuffix names the file that is locked while a request is inside. FILE.lock cannot serve, because a newer holder must be
// able to open the gate in the meantime.
const turnSuffix = ".turn"

var errNoDir = errors.New("filegate: a Store needs the path of a directory, which is given to NewStore")

// Store is a durable Store for [example.com/redlock/fence/httpgate], which keeps a gate for each resource in a directory.
// Its tokens survive a restart or a power cut. It is safe for concurrent use, and all processes on one host
// that use the directory exclude each other. It does not serve replicas on several hosts.
//
// Each resource leaves three small files, FILE.gate, FILE.lock and FILE.turn. FILE is the SHA-256 of the
// resource's name in hexadecimal, as printed by:
//
//	printf %s NAME | sha256sum
type Store struct {
	dir string // absolute, so that httpgate finds two Stores in one directory equal
}

// NewStore returns a Store in dir, which must last as long as the data that the gate protects. The directory
// must exist, so that a wrong path or a missing volume is an error instead of a Store without tokens.
func NewStore(dir string) (Store, error) {
	if dir == "" {
		return Store{}, errNoDir
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Store{}, fmt.Errorf("filegate: %w", err)
	}
	// Try a lock, so that an unusable directory stops the server at its start.
	probe, err := New(filepath.Join(dir, "store")).lockFile(context.Background(), lockSuffix, true)
	if err != nil {
		return Store{}, fmt.Errorf("filegate: use the directory %s: %w", dir, err)
	}
	_ = probe.Close() // nothing was written
	return Store{dir}, nil
}

// Enter implements httpgate's Store.
func (s Store) Enter(ctx context.Context, resource string, claim fence.Claim) (leave func(), err error) {
	if s.dir == "" {
		return nil, errNoDir
	}
	// A hash suits any name, also on a file system that ignores case.
	g := New(filepath.Join(s.dir, fmt.Sprintf("%x", sha256.Sum256([]byte(resource)))))
	a := access{g, claim}
	// A token that is already stored is not written again. Its writer may have failed before it synced the directory.
	if a.locked(ctx, func() error { return syncDir(s.dir) }) != nil {
		if err := a.open(ctx); err != nil {
			return nil, err
		}
	}
	turn, err := g.lockFile(ctx, turnSuffix, claim.Shared)
	if err != nil {
		return nil, g.wrapError("enter", err)
	}
	leave = func() { _ = turn.Close() } // nothing was written
	// A newer token may have opened the gate during the wait. One that opens it from now on waits for this turn.
	if err := a.check(); err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}
