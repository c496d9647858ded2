// Package child runs a server program on a loopback port, to be killed, frozen and restarted.
//
// The server is in a process group of its own. On Linux it dies with the process that started it.
package child

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"example.com/redlock/internal/testkit/internal/loopback"
)

var errPortTaken = errors.New("the port is taken")

// Program says how one kind of server is run.
type Program struct {
	Name string // begins the text of errors
	Port int    // 0: a free one

	// Dir gets the log. Stop removes it, and so does a Start that fails.
	Dir string
	// Command returns a command from this package's Command, anew for each start.
	Command func(port int) *exec.Cmd
	// Ready reports whether that very process serves. An error ends the start.
	Ready func(ctx context.Context, pid int) (bool, error)
	// Quit asks the server for an orderly end.
	Quit os.Signal
	// Forks says that children of the server do its work. On Linux they are frozen, thawed
	// and killed with it.
	Forks bool
}

// Server is one server process, or what remains of it after Kill. Its methods
// may be called from any goroutine.
type Server struct {
	program Program
	port    loopback.Port

	mu      sync.Mutex // guards the fields below
	proc    *process
	stopped bool
}

// Start starts a server and returns once it is ready. ctx bounds the start
// only. A server that does not come up is an error that quotes its log.
func Start(ctx context.Context, p Program) (s *Server, err error) {
	const tries = 20 // another program can take a free port before the server binds it
	s = &Server{program: p, port: loopback.Port{Number: p.Port}}
	for range tries {
		if p.Port == 0 {
			s.port, err = loopback.FreePort()
			if err != nil {
				break
			}
		}
		err = s.launch(ctx)
		if err == nil {
			return s, nil
		}
		s.port.Release()
		if p.Port != 0 || !errors.Is(err, errPortTaken) {
			break
		}
	}
	os.RemoveAll(p.Dir)
	return nil, s.failed("start", err)
}

// Addr returns host:port.
func (s *Server) Addr() string { return s.port.Addr() }

// Pid returns the process id, of the last process if none is alive.
func (s *Server) Pid() int { return s.process().cmd.Process.Pid }

// Alive tells whether the process exists, frozen or not.
func (s *Server) Alive() bool { return s.HowEnded() == "" }

// Ended is closed when the process that runs now has ended, for whatever reason.
func (s *Server) Ended() <-chan struct{} { return s.process().exited }

// HowEnded says how the process ended: "exit status 0", "signal: killed". It is
// empty while it runs.
func (s *Server) HowEnded() string {
	p := s.process()
	select {
	case <-p.exited:
		return p.cmd.ProcessState.String()
	default:
		return ""
	}
}

// Kill ends the process as a power cut would, and returns when it is gone. A
// dead server is no error.
func (s *Server) Kill() error { return s.failed("kill", s.process().kill()) }

// Freeze stops the process without its noticing, like a virtual machine on
// hold: the kernel still accepts connections and data for it. It is an error
// if the server is dead.
func (s *Server) Freeze() error { return s.failed("freeze", s.process().signal(sigFreeze, frozen)) }

// Thaw lets a frozen server go on. It is an error if the server is dead.
func (s *Server) Thaw() error { return s.failed("thaw", s.process().signal(sigThaw, running)) }

// Restart starts the server again on the same port, after an orderly end if it
// is alive, and returns once it answers. It has only the data that it
// wrote to its files. ctx bounds the start only. A stopped server is an error.
func (s *Server) Restart(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return s.failed("restart", errors.New("it was stopped for good"))
	}
	if err := s.proc.terminate(s.program.Quit); err != nil {
		return s.failed("restart", err)
	}
	return s.failed("restart", s.launch(ctx))
}

// Stop ends the server for good, in its own orderly way if it can, and removes
// its temporary directory. Stopping twice, or after Kill, is fine.
func (s *Server) Stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	defer s.port.Release()
	return errors.Join(s.failed("stop", s.proc.terminate(s.program.Quit)), os.RemoveAll(s.program.Dir))
}

// Log returns what the server has printed, before and after any restarts. Stop removes it.
func (s *Server) Log() ([]byte, error) { return os.ReadFile(s.logPath()) }

func (s *Server) logPath() string { return filepath.Join(s.program.Dir, "log") }

func (s *Server) process() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.proc
}

// failed says what was tried on which server, unless err is nil.
func (s *Server) failed(verb string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %s on port %d: %w", s.program.Name, verb, s.port.Number, err)
}

// launch starts the process and waits until it answers. A failure leaves no
// process behind; it is errPortTaken if the port was.
func (s *Server) launch(ctx context.Context) error {
	log, err := os.OpenFile(s.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err != nil {
		return err
	}
	defer log.Close()
	earlier, err := log.Seek(0, io.SeekEnd) // what earlier processes have written
	if err != nil {
		return err
	}

	cmd := s.program.Command(s.port.Number)
	cmd.Stdout, cmd.Stderr = log, log
	proc, err := spawn(cmd, s.program.Forks)
	if err != nil {
		return err
	}
	if err := proc.await(ctx, s.program.Ready); err != nil {
		_ = proc.kill() // fails only for a process that is gone
		text, _ := s.Log()
		text = text[min(int(earlier), len(text)):]
		if strings.Contains(string(text), "Address already in use") {
			return errPortTaken
		}
		return fmt.Errorf("%w; its log ends:\n%s", err, tail(string(text), 10))
	}
	s.proc = proc
	return nil
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
