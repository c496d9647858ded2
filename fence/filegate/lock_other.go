//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package filegate

import (
	"context"
	"errors"
	"os"
)

func (*Gate) lock(context.Context) (*os.File, error) { return nil, errors.ErrUnsupported }
