package cmdline

import (
	"slices"
	"strconv"
	"strings"
)

// Suggestion is advice that ends with a redlock command. A Suggestion that has only Text is advice without a command.
// Its methods return changed copies.
//
// It is an error, so that other errors can wrap it with %w, and errors.As finds it.
type Suggestion struct {
	// Text precedes "run: redlock …". It gives the condition and the cost, and includes its final space.
	Text string

	// words are the subcommand and its own flags. args follow the settings.
	words, args []string
	// overrides replace the client's flags of the same names.
	overrides []Setting
	// checked is set if the command must not use best effort.
	checked bool
	// client has the settings with which the command is written.
	client Writer
}

// Doctor suggests redlock doctor.
func (w Writer) Doctor() *Suggestion { return &Suggestion{client: w, words: []string{"doctor"}} }

// List suggests redlock list.
func (w Writer) List() *Suggestion { return &Suggestion{client: w, words: []string{"list"}} }

// Init suggests redlock init with its own flags, such as "--force". In best-effort mode, init would do nothing.
func (w Writer) Init(flags ...string) *Suggestion {
	return &Suggestion{client: w, words: append([]string{"init"}, flags...), checked: true}
}

// Break suggests breaking a lock.
func (w Writer) Break(name string) *Suggestion {
	args := []string{name}
	if strings.HasPrefix(name, "-") {
		args = []string{"--", name}
	}
	return &Suggestion{client: w, words: []string{"break"}, args: args}
}

// BreakNow suggests deleting a lock at once.
func (w Writer) BreakNow(name string) *Suggestion {
	return &Suggestion{client: w, words: []string{"break", "--now"}, args: []string{"--", name}}
}

// After returns s with text in front.
func (s Suggestion) After(text string) *Suggestion {
	s.Text = text + s.Text
	return &s
}

// Overriding returns s with a flag that applies whatever the client has set.
func (s Suggestion) Overriding(name, value string) *Suggestion {
	s.overrides = append(slices.Clip(s.overrides), Setting{name, value})
	return &s
}

// Checked returns s for the checked mode.
func (s Suggestion) Checked() *Suggestion {
	s.checked = true
	return &s
}

// With returns s with the settings of another client. Its overrides still apply.
func (s Suggestion) With(client Writer) *Suggestion {
	s.client = client
	return &s
}

// Line returns the command alone, to paste into a shell.
func (s Suggestion) Line() string {
	w := s.client
	for _, f := range s.overrides {
		w = w.With(f.Name, f.Value)
	}
	// Leaving the flag out would not do, because a variable or the configuration file may turn best effort on too.
	_, given := w.flag("best-effort")
	w = w.WithIf(s.checked && given, "best-effort", strconv.FormatBool(false))

	var words []string
	for _, v := range w.Variables {
		words = append(words, Assignment(v.Name, v.Value))
	}
	words = append(append(words, "redlock"), s.words...)
	for _, f := range w.Flags {
		words = append(words, flagWords(f))
	}
	for _, arg := range s.args {
		words = append(words, ShellWord(arg))
	}
	return strings.Join(words, " ")
}

// String returns the text, followed by the command.
func (s Suggestion) String() string {
	if s.words == nil {
		return s.Text
	}
	return s.Text + strings.TrimSpace("run "+s.client.Proviso) + ": " + s.Line()
}

func (s *Suggestion) Error() string { return s.String() }

// Slot lets a struct of the API carry a Suggestion without exporting a name for it. The struct embeds an unexported
// alias of Slot.
type Slot struct{ suggestion *Suggestion }

func (s *Slot) slot() *Slot { return s }

// carrier is a pointer to such a struct.
type carrier interface{ slot() *Slot }

// AttachTo stores s in c, and returns the text of s.
func (s *Suggestion) AttachTo(c carrier) string {
	c.slot().suggestion = s
	return s.String()
}

// Attached returns the Suggestion that c carries, or nil.
func Attached(c carrier) *Suggestion { return c.slot().suggestion }
