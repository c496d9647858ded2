package monitor

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/cmd/redlock/internal/ui"
)

// message is an error, a finding or advice. The page gives its command, if it has one, a separate line.
type message struct{ Sentence, Command string }

func newMessage(text string) message {
	sentence, command := cutCommand(ui.Escape(text))
	return message{sentence, command}
}

// sentencePart is a piece of a sentence, and the flag that follows it, if any.
type sentencePart struct{ Text, Flag string }

var textAndFlag = regexp.MustCompile(`(.*?)(\B--[a-z][a-z-]*|$)`)

// SentenceParts singles out the flags that the sentence mentions, which a browser would otherwise break at a hyphen.
func (m message) SentenceParts() (parts []sentencePart) {
	for _, match := range textAndFlag.FindAllStringSubmatch(m.Sentence, -1) {
		parts = append(parts, sentencePart{match[1], match[2]})
	}
	return parts
}

// CommandParts splits the command before each flag, which is where it may wrap. Joined by spaces, they are the command.
func (m message) CommandParts() []string {
	parts := strings.Split(m.Command, " -")
	for i := 1; i < len(parts); i++ {
		parts[i] = "-" + parts[i]
	}
	return parts
}

// quoted matches a word in the quotes of a shell or of Go, which is how a message names a lock or an owner. A
// pattern skips such words by having this as an alternative.
const quoted = `\B'[^']*'(?:\\''[^']*')*|"(?:[^"\\]|\\.)*"`

// commandLead matches the words before a suggested command: see package cmdline.
var commandLead = regexp.MustCompile(quoted + `|((?:^|[,;] |\b(?:and|or|so|then) )run(?: with [^:]+)?:) `)

// cutCommand separates the command that ends text from the sentence that suggests it. The first lead outside of quotes
// counts, because a lock's name may contain the same words, in the sentence as well as in the command.
func cutCommand(text string) (sentence, command string) {
	for _, at := range commandLead.FindAllStringSubmatchIndex(text, -1) {
		if leadEnd := at[3]; leadEnd >= 0 {
			return text[:leadEnd], text[at[1]:]
		}
	}
	return text, ""
}

// ageText is empty if there was no run.
func ageText(r run) string {
	if !r.done() {
		return ""
	}
	return durationText(r.age())
}

// timeLeftText never returns "0s", which would suggest that the time is over.
func timeLeftText(d time.Duration) string { return durationText(max(d, time.Second)) }

// durationText formats every time on the page, with the units of the doctor's findings. It is coarse,
// so that the page changes little while it is being read. web/page.js has the same function.
func durationText(d time.Duration) string {
	const day = 24 * time.Hour
	twoUnits := func(large time.Duration, largeName string, small time.Duration, smallName string) string {
		if rest := d % large / small; rest > 0 {
			return fmt.Sprintf("%d%s%d%s", d/large, largeName, rest, smallName)
		}
		return fmt.Sprintf("%d%s", d/large, largeName)
	}
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(d, 0)/time.Second) // a node's clock may be ahead of ours
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 2*day:
		return twoUnits(time.Hour, "h", time.Minute, "m")
	}
	return twoUnits(day, "d", time.Hour, "h")
}

// count is a number that is shown with commas, as in 10,000.
type count int

func (c count) String() string {
	if c < 1000 {
		return strconv.Itoa(int(c))
	}
	return fmt.Sprintf("%v,%03d", c/1000, int(c%1000))
}
