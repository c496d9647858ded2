//go:build linux

package main

import (
	"syscall"
	"testing"
)

// reloadingDaemon has a worker. At TERM it prints which signal has ended that.
const reloadingDaemon = `trap 'echo reloaded' HUP USR1 USR2
	trap 'wait $worker; echo $?; exit 0' TERM
	sh -c 'echo; exec sleep 1000' & worker=$!
	echo; while :; do sleep 0.02; done`

var reloads = []syscall.Signal{syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}

func TestSignalMainSparesTheWorkers(t *testing.T) {
	t.Parallel()
	wantReloadsToSpareTheWorker(t, start(t, "run", "--signal-main", lockName(t), "sh", "-c", reloadingDaemon))
}

// wantReloadsToSpareTheWorker reloads a redlock that runs reloadingDaemon, and ends it.
func wantReloadsToSpareTheWorker(t *testing.T, p *process) {
	// Each shell says that it is ready: the worker may run long before the daemon has noted its id.
	p.Line()
	p.Line()
	for _, sig := range reloads {
		p.Signal(sig)
		if got := p.Line(); got != "reloaded" {
			t.Fatalf("after %v the command printed %q, want reloaded", sig, got)
		}
	}
	p.Signal(syscall.SIGTERM)
	if got := p.Line(); got != "143" {
		t.Errorf("the worker ended with %s, and not by TERM", got)
	}
	p.WantExit(0)
}

// A reload ends neither a standby, nor the workers that an ended command has left.
func TestSignalMainWithoutACommand(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	ended := start(t, "run", "--json", "--signal-main", "--wait-all", name, "sh", "-c", "sleep 1000 &")
	ended.AwaitEvent("background")
	standby := start(t, "run", "--json", "--signal-main", name, "true")
	standby.AwaitEvent("waiting")
	for _, p := range []*process{standby, ended} {
		p.Signal(syscall.SIGHUP)
		p.Signal(syscall.SIGTERM)
		p.WantExit(143)
	}
}
