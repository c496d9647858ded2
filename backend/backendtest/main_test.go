package backendtest

import (
	"runtime"
	"testing"
)

// TestMain uses one thread: the race detector crashes if two run timers of one bubble at once (golang/go#78156).
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	m.Run()
}
