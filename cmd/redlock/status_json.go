package main

import (
	"time"
	"unicode/utf8"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// statusLine is what status NAME prints with --json, and list for each name.
type statusLine struct {
	Name string `json:"name"`
	// NameBase64 is set if the name is not valid UTF-8, because a JSON string cannot represent such a name.
	NameBase64  []byte     `json:"name_base64,omitempty"`
	Held        bool       `json:"held"`
	Partial     bool       `json:"partial"`
	Foreign     bool       `json:"foreign"`
	Broken      bool       `json:"broken"`
	Disputed    bool       `json:"disputed"`
	Kept        bool       `json:"kept"`
	KeptUntil   string     `json:"kept_until"`
	Unfinished  bool       `json:"unfinished"`
	Owner       string     `json:"owner"`
	Readers     int        `json:"readers"`
	Token       uint64     `json:"token"`
	Since       string     `json:"since"`
	RemainingMS int64      `json:"remaining_ms"`
	NoTTL       bool       `json:"no_ttl"`
	Nodes       []voteLine `json:"nodes"`
	// ReaderOwners is set only for a shared lock.
	ReaderOwners []string `json:"reader_owners,omitempty"`
	// Waiting is the number of waiters, and Line is the front of the queue. list omits both.
	Waiting *int         `json:"waiting,omitempty"`
	Line    []waiterLine `json:"line,omitempty"`
	// Slots is set only for a semaphore. Waiting and Line then describe the semaphore's queue.
	Slots []slotLine `json:"slots,omitempty"`
}

// slotLine is a slot of a semaphore, with the status of its lock.
type slotLine struct {
	Slot int `json:"slot"`
	statusLine
}

// waiterLine describes one waiter.
type waiterLine struct {
	Owner  string `json:"owner"`
	Shared bool   `json:"shared"`
	Since  string `json:"since"`
}

type voteLine struct {
	Node        string `json:"node"`
	Held        bool   `json:"held"`
	Kept        bool   `json:"kept"`
	Outcome     string `json:"outcome"`
	TookUS      int64  `json:"took_us"`
	Owner       string `json:"owner"`
	Readers     int    `json:"readers"`
	RemainingMS int64  `json:"remaining_ms"`
	Error       string `json:"error"`
}

// statusOf returns st for --json.
func statusOf(st inspect.Lock) statusLine {
	line := statusLine{
		Name:        st.Name,
		Held:        st.Held,
		Partial:     st.Partial,
		Foreign:     st.Foreign,
		Broken:      st.Broken,
		Disputed:    st.Disputed,
		Owner:       st.Owner,
		Readers:     st.Readers,
		Token:       uint64(st.Token),
		RemainingMS: milliseconds(st.Remaining),
		NoTTL:       st.NoTTL,
		Kept:        st.Kept,
		Unfinished:  st.Unfinished(),
		Nodes:       []voteLine{},
	}
	if !utf8.ValidString(st.Name) {
		line.NameBase64 = []byte(st.Name)
	}
	if st.Kept && st.Held {
		line.KeptUntil = ui.TimeText(ui.FromNow(st.Remaining))
	}
	line.ReaderOwners = st.ReaderOwners
	line.Since = ui.TimeText(st.Since)
	for _, v := range st.Votes {
		line.Nodes = append(line.Nodes, voteLine{
			Node:        v.Node,
			Held:        inspect.IsTaken(v),
			Kept:        v.Kept,
			Outcome:     string(v.Outcome),
			TookUS:      v.Took.Microseconds(),
			Owner:       v.Owner,
			Readers:     v.Readers,
			RemainingMS: milliseconds(v.Remaining),
			Error:       errorText(v.Err),
		})
	}
	return line
}

// withSlots adds to line the waiters of sem, and each slot for which shown is true.
func withSlots(line statusLine, sem inspect.Semaphore, shown func(inspect.Lock) bool) statusLine {
	line.Slots = slotLines(sem, shown)
	return withWaiters(line, sem.Queue, sem.Waiting)
}

func slotLines(sem inspect.Semaphore, shown func(inspect.Lock) bool) (lines []slotLine) {
	for i, slot := range sem.Slots {
		if shown(slot) {
			lines = append(lines, slotLine{Slot: i, statusLine: statusOf(slot)})
		}
	}
	return lines
}

// withWaiters adds to line the first waiters, and how many there are.
func withWaiters(line statusLine, first []redlock.Waiter, waiting int) statusLine {
	line.Waiting = &waiting
	for _, w := range first {
		line.Line = append(line.Line, waiterLine{Owner: w.Owner, Shared: w.Mode == redlock.Shared, Since: ui.TimeText(w.Since)})
	}
	return line
}

// milliseconds returns d in milliseconds, or -1 if d is negative, which means no expiry.
func milliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return ui.FullText(err)
}
