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
	start(t, "run", "--signal-main", lockName(t), "sh", "-c", reloadingDaemon).wantReloadsToSpareTheWorker()
}

// wantReloadsToSpareTheWorker reloads a redlock that runs reloadingDaemon, and ends it.
func (p *process) wantReloadsToSpareTheWorker() {
	t := p.t
	// Each shell says that it is ready: the worker may run long before the daemon has noted its id.
	p.line()
	p.line()
	for _, sig := range reloads {
		p.signal(sig)
		if got := p.line(); got != "reloaded" {
			t.Fatalf("%v: %q", sig, got)
		}
	}
	p.signal(syscall.SIGTERM)
	if got := p.line(); got != "143" {
		t.Errorf("the worker ended with %s, and not by TERM", got)
	}
	p.wantExit(0)
}

// A reload ends neither a standby, nor the workers that an ended command has left.
func TestSignalMainWithoutACommand(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	ended := start(t, "run", "--json", "--signal-main", "--wait-all", name, "sh", "-c", "sleep 1000 &")
	ended.awaitEvent("background")
	standby := start(t, "run", "--json", "--signal-main", name, "true")
	standby.awaitEvent("waiting")
	for _, p := range []*process{standby, ended} {
		p.signal(syscall.SIGHUP)
		p.signal(syscall.SIGTERM)
		p.wantExit(143)
	}
}
