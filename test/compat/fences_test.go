//go:build linux

package compat

import (
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

const fencesProgram = "testdata/fences"

// redisGate is a server with the data that fillRedisGate leaves.
var redisGate = storeOfKeys("redisgate", startOneServer)

// fillRedisGate leaves a gate with two sessions, and a receipt for each.
func fillRedisGate(t *testing.T, s servers, fences cliproc.Client) {
	s.client(fences, "").Want(t, 0, "add", "fruit", "33", "ann")
	s.client(fences, "").Want(t, 0, "add", "fruit", "34", "bob")
}

// opensRedisGate finds the token, the receipts and the number of sessions that fillRedisGate has left.
func opensRedisGate(t *testing.T, s servers, fences cliproc.Client) {
	fences = s.client(fences, "")
	fences.Want(t, exitStale, "add", "fruit", "33", "cy")
	if counter := fences.Want(t, 0, "add", "fruit", "34", "bob"); counter != "20" {
		t.Errorf("a repeated write returned %s, want the 20 in its receipt", counter)
	}
	if counter := fences.Want(t, 0, "add", "fruit", "35", "cy"); counter != "30" {
		t.Errorf("the counter is %s after three additions of ten", counter)
	}
	// If a session's number were used again, a delayed copy of a write could run twice.
	if session := do(t, s.masters[0], "HGET", "redlock-gate:receipt:cy:{fruit}", "session"); session != "3" {
		t.Errorf("the third sender has the session %v", session)
	}
}

// fillFileStore leaves a resource with a writer's token, and another with a later reader's token too.
func fillFileStore(t *testing.T, dir string, fences cliproc.Client) {
	fences.Want(t, 0, "write", "invoice/42 ü%", "4102444800000001", dir)
	fences.Want(t, 0, "write", "report", "10", dir)
	fences.Want(t, 0, "read", "report", "20", dir)
}

// opensFileStore tries the tokens on both sides of each one that fillFileStore has left.
func opensFileStore(t *testing.T, dir string, fences cliproc.Client) {
	fences.Want(t, exitStale, "write", "invoice/42 ü%", "4102444800000000", dir)
	fences.Want(t, 0, "write", "invoice/42 ü%", "4102444800000001", dir)
	fences.Want(t, exitStale, "read", "report", "10", dir)
	fences.Want(t, 0, "read", "report", "11", dir)
	fences.Want(t, exitStale, "write", "report", "20", dir)
	fences.Want(t, 0, "write", "report", "21", dir)
}

// TestStoredFences opens what redisgate and filegate's Store have written in each release.
func TestStoredFences(t *testing.T) {
	forEachRelease(t, releasesSince(v011), func(t *testing.T, r release) {
		fences := buildToday(t, fencesProgram)
		t.Run("redisgate", func(t *testing.T) { opensRedisGate(t, redisGate.restore(t, r.path("stored", redisGate.name)), fences) })
		t.Run("filegate", func(t *testing.T) { opensFileStore(t, copyOf(t, r.path("stored", "filegate")), fences) })
	})
}

// TestFencesUnderBothVersions has the latest release open what today's packages write. TestStoredFences has the other order.
func TestFencesUnderBothVersions(t *testing.T) {
	t.Parallel()
	old, current := latest.build(t, fencesProgram), buildToday(t, fencesProgram)
	s, dir := startOneServer(t), t.TempDir()
	fillRedisGate(t, s, current)
	opensRedisGate(t, s, old)
	fillFileStore(t, dir, current)
	opensFileStore(t, dir, old)
}
