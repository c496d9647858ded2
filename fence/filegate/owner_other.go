//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package filegate

import (
	"io/fs"
	"os"
)

func copyOwner(*os.File, fs.FileInfo) error { return nil }

func (*Gate) share(*os.File) {}
