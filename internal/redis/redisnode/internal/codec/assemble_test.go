package codec

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
)

func TestAssembler(t *testing.T) {
	a := assemble()
	for line := range strings.Lines(`-- A comment.
local KEYS = KEYS
local OP_A = 'a' -- another
local OP_A_B = OP_A .. 'b'
local AT_MOST = 7
if find(ops, '^' .. OP_A_B .. '*') then
  return my_OP_A .. OP_A, AT_MOST + 1 -- OP_A
end
`) {
		a.addLine(line)
	}
	want := "\nlocal KEYS = KEYS\n\n\n\nif find(ops, '^ab*') then\nreturn my_OP_A .. 'a', 7 + 1\nend\n"
	if got := a.text.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A misspelled constant would fail only when a server reaches its line.
func TestScriptsUseOnlyDeclaredConstants(t *testing.T) {
	constant := regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b`)
	for _, s := range []*script{operations(), stateScript(), swapScript(), waitersScript(), peekScript(), leasesScript(), recordsScript()} {
		if left := constant.FindAllString(s.source, -1); len(left) > 0 {
			t.Errorf("not declared: %q", left)
		}
		if !strings.HasPrefix(s.source, dragonflyFlags+"\n") {
			t.Errorf("the flags hide code: %.80q", s.source)
		}
	}
}

// The assembler writes a value without parentheses, so an expression could change its meaning.
func TestConstantsAreLiterals(t *testing.T) {
	literal := regexp.MustCompile(`^('[^']*'|-?\d+|true)$`)
	files, _ := scripts.ReadDir("scripts")
	for _, file := range files {
		for name, value := range assemble("constants", strings.TrimSuffix(file.Name(), ".lua")).constants {
			if !literal.MatchString(value) {
				t.Errorf("%s: %s is %s", file.Name(), name, value)
			}
		}
	}
}

func TestScriptsAndGoAgreeOnConstants(t *testing.T) {
	mode := func(m protocol.Mode) string {
		return strings.Fields(protocol.Place{Waiter: "w", Client: "c", Mode: m}.String())[2]
	}
	want := map[string]any{
		"OP_EXTEND": opExtend, "OP_RELEASE": opRelease, "OP_RELEASE_AND_LEAVE": opReleaseAndLeave,
		"OP_BREAK": opBreak, "OP_BREAK_NOW": opBreakNow, "OP_INSPECT": opInspect, "OP_RECALL": opRecall,
		"OP_PROBE": opProbe, "OP_PROBE_SHARED": opProbeShared, "OP_ENTER": opEnter, "OP_RAISE": opRaise,
		"OP_ACQUIRE": opAcquire, "OP_ACQUIRE_SHARED": opAcquireShared, "OP_JOIN": opJoin, "OP_JOIN_SHARED": opJoinShared,
		"OP_RECLAIM": opReclaim, "OP_RECLAIM_SHARED": opReclaimShared, "OP_INSPECT_READERS": opInspectReaders,
		"OP_REPLACE": opReplace, "OP_KEEP": opKeep, "OP_COPY": opCopy, "OP_FREE": opFree, "OP_TRAILER": opTrailer,
		"OP_TIDY": opTidy, "KEYS_PLAIN": keysPlain, "KEYS_MERGED": keysMerged, "RECORD_DATED": recordDated,

		"CODE_GRANTED": protocol.Granted, "CODE_REFUSED": protocol.Refused, "CODE_DONE": protocol.Done,
		"CODE_TURN": protocol.Turn, "CODE_WAITING": protocol.Waiting, "CODE_HELD": protocol.Held,
		"CODE_BROKEN": protocol.Broken, "CODE_BARRED": protocol.Barred, "CODE_FOREIGN": protocol.Foreign,
		"CODE_WRONG_TYPE": protocol.WrongType, "CODE_ABSENT": protocol.Absent, "CODE_STALE": protocol.Stale,
		"CODE_NO_GUARD": protocol.NoGuard, "CODE_FAILED": protocol.Failed, "CODE_DISPUTED": protocol.Disputed,

		"NO_FLAGS": 0, "FLAG_QUEUED": flagQueued, "FLAG_KEPT": flagKept, "FLAG_TRACED": flagTraced, "FLAG_LAPSED": flagLapsed, "FLAG_ADDED": flagAdded,
		"NUMBERS_NONE": " 0 0 0", "NUMBERS_WOKE": fmt.Sprintf(" %d 0 0", flagQueued),
		"MODE_EXCLUSIVE": mode(protocol.Exclusive), "MODE_SHARED": mode(protocol.Shared),

		"HOLDER_READERS": protocol.SharedHolder, "HOLDER_READERS_V1": protocol.SharedHolderV1, "HOLDER_KEPT": protocol.KeptHolder,
		"BROKEN_PREFIX": "~broken ", "ID_LENGTH": len(idA), "WAITER_DIGITS": protocol.WaiterDigits, "ANY_INCARNATION": protocol.AnyIncarnation,
		"MAX_EXACT": int64(protocol.MaxExact), "MAX_DIGITS": len(strconv.FormatInt(protocol.MaxExact, 10)),
		"CLOCK_SLACK": protocol.ClockSlack, "LONGEST_TTL": protocol.LongestTTL, "QUEUE_TTL": protocol.QueueTTL,
		"TRACE_SPARE": protocol.TraceSpare, "MAX_TRACE_LEAD": int64(protocol.MaxTraceLead), "TIDY_AT_ONCE": strconv.Itoa(protocol.TidyAtOnce),
		"MAX_READER_OWNERS": protocol.MaxReaderOwners, "MAX_READERS_EXAMINED": protocol.MaxReadersExamined,
		"END_OF_NAMESPACE": len(keyspace.Namespace) - len(keyspace.Guard()), "PTTL_NO_KEY": -2, "PTTL_NO_EXPIRY": -1,
	}
	got := assemble("constants").constants
	for name, value := range want {
		if got[name] != luaLiteral(value) {
			t.Errorf("%s is %q in Lua, and %s in Go", name, got[name], luaLiteral(value))
		}
		delete(got, name)
	}
	if len(got) > 0 {
		t.Errorf("not compared: %v", got)
	}

	count := strconv.Itoa(len(new(guard.State).Strings(keyspace)))
	if assemble("state").constants["KEY_LAST_STRING"] != count || assemble("swap").constants["STRING_COUNT"] != count {
		t.Errorf("state.lua and swap.lua must expect the %s strings of guard.State", count)
	}
}

func luaLiteral(value any) string {
	switch value.(type) {
	case rune, protocol.Code:
		return fmt.Sprintf("'%c'", value)
	case string:
		return fmt.Sprintf("'%s'", value)
	}
	return fmt.Sprint(value)
}

// Faults: B108.
func TestScriptsDoNotAssumeANamespace(t *testing.T) {
	files, _ := scripts.ReadDir("scripts")
	for _, file := range files {
		name := strings.TrimSuffix(file.Name(), ".lua")
		if strings.Contains(newScript(name).source, "redlock:") {
			t.Errorf("%s.lua builds keys of its own", name)
		}
	}
}
