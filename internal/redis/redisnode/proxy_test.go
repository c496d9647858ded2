package redisnode

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestAResetIsAHangUpOnEverySystem(t *testing.T) {
	failed := func(call string, errno syscall.Errno) error {
		return &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError(call, errno)}
	}
	for name, tt := range map[string]struct {
		err  error
		want bool
	}{
		"closed":                  {io.EOF, true},
		"reset on Unix":           {failed("read", syscall.ECONNRESET), true},
		"reset on Windows":        {failed("wsarecv", 10054), true},
		"aborted on Windows":      {failed("wsarecv", 10053), true},
		"timed out on Unix":       {failed("read", syscall.ETIMEDOUT), false},
		"timed out on Windows":    {failed("wsarecv", 10060), false},
		"the deadline has passed": {os.ErrDeadlineExceeded, false},
	} {
		if got := isHangUp(tt.err); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
