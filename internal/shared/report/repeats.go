package report

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// checkInterval is how often a topic is checked. A topic ends if it has had no record since the last check.
	checkInterval = 10 * time.Second
	// While a topic is active, its repeats are summarized in reminders. The interval between reminders
	// doubles from the minimum to the maximum.
	minReminderInterval = time.Minute
	maxReminderInterval = 10 * time.Minute
	// maxHolderLines is how many waits for a held lock are logged before the rest count as repeats. Waits
	// during an outage all have the same cause, but each of these describes a different lock.
	maxHolderLines = 5
	// maxNodeLines is how often a message about a node is logged before the rest count as repeats, so that a
	// second outage is logged immediately. A message that recurs within flapGap is always a repeat.
	maxNodeLines = 3
	flapGap      = time.Second
)

// repeatFilter suppresses repeated log messages, so that the log's volume does not grow with the number
// of callers and locks. It writes the first record with a given message immediately. When the topic ends
// or a reminder is due, it writes the latest repeat together with the number of repeats.
//
// All records about a node form one topic, whose repeats stay in order, so that the last line about a
// flapping node shows its final state. Every other message is a separate topic.
type repeatFilter struct {
	write func(slog.Record)

	mu     sync.Mutex // guards topics and their contents, and is held during write, which does not block
	topics map[topicKey]*topic
}

// topicKey has either a node or a message.
type topicKey struct {
	node, message string
	// aboutHolder is set if the caller waits for the lock's holder rather than for the store.
	aboutHolder bool
}

type topic struct {
	messages map[string]messageHistory
	// repeats has the latest repeat of each message, oldest first.
	repeats []repeat
	// active is set if there was a record since the last check.
	active bool
	timer  *time.Timer
	// nextReminder is reminderInterval after the last reminder, or after the first record.
	nextReminder     time.Time
	reminderInterval time.Duration
}

type messageHistory struct {
	// written counts the records that were written immediately.
	written int
	last    time.Time
}

// shouldWrite reports whether the next record with this message should be written immediately.
func (h messageHistory) shouldWrite(key topicKey) bool {
	switch {
	case key.aboutHolder:
		return h.written < maxHolderLines
	case key.node != "":
		return h.written < maxNodeLines && time.Since(h.last) >= flapGap
	}
	return h.written == 0
}

type repeat struct {
	latest slog.Record
	count  int
}

func topicOf(r slog.Record) topicKey {
	key := topicKey{message: r.Message}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "node":
			key = topicKey{node: a.Value.String()}
		case "held_by":
			key.aboutHolder = true
		}
		return key.node == ""
	})
	return key
}

// add writes r, or suppresses it as a repeat. It never blocks.
func (f *repeatFilter) add(r slog.Record) {
	key := topicOf(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.topics[key]
	if t == nil {
		t = &topic{messages: make(map[string]messageHistory), nextReminder: time.Now().Add(minReminderInterval), reminderInterval: minReminderInterval}
		t.timer = time.AfterFunc(checkInterval, func() { f.check(key, t) })
		f.topics[key] = t
	} else {
		t.active = true
	}
	history := t.messages[r.Message]
	if history.shouldWrite(key) {
		t.messages[r.Message] = messageHistory{history.written + 1, time.Now()}
		f.writeRepeats(t)
		f.write(r)
		return
	}
	t.messages[r.Message] = messageHistory{history.written, time.Now()}
	next := repeat{latest: r, count: 1}
	if i := slices.IndexFunc(t.repeats, func(e repeat) bool { return e.latest.Message == r.Message }); i >= 0 {
		next.count += t.repeats[i].count
		t.repeats = slices.Delete(t.repeats, i, i+1)
	}
	t.repeats = append(t.repeats, next)
}

// check ends t if it has been idle, and otherwise writes a reminder if one is due. It runs every checkInterval.
func (f *repeatFilter) check(key topicKey, t *topic) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.topics[key] != t { // flush has ended it
		return
	}
	if !t.active {
		f.end(key, t)
		return
	}
	t.active = false
	t.timer.Reset(checkInterval)
	if now := time.Now(); !now.Before(t.nextReminder) {
		f.writeRepeats(t)
		t.reminderInterval = min(2*t.reminderInterval, maxReminderInterval)
		t.nextReminder = now.Add(t.reminderInterval)
	}
}

// flush ends all topics.
func (f *repeatFilter) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, t := range f.topics {
		f.end(key, t)
	}
}

func (f *repeatFilter) end(key topicKey, t *topic) {
	t.timer.Stop()
	f.writeRepeats(t)
	delete(f.topics, key)
}

func (f *repeatFilter) writeRepeats(t *topic) {
	for _, e := range t.repeats {
		if e.count > 1 {
			e.latest.AddAttrs(slog.Int("repeats", e.count))
		}
		f.write(e.latest)
	}
	t.repeats = nil
}
