//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package filegate

import (
	"context"
	"errors"
	"os"
)

func (*Gate) lockFile(context.Context, string, bool) (*os.File, error) {
	return nil, errors.ErrUnsupported
}
