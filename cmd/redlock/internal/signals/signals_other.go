//go:build !unix

package signals

import "os"

// Ending end a process that does not catch them.
var Ending = []os.Signal{os.Interrupt}
