//go:build !unix

package signals

import "os"

// Ending are the signals that end a process which does not catch them.
var Ending = []os.Signal{os.Interrupt}

// IsReload reports false: this system has no signal that tells a server to reload.
func IsReload(os.Signal) bool { return false }
