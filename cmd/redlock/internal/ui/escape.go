package ui

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Printable returns a name for use in a sentence. It is quoted only if it would not read well.
func Printable(name string) string {
	if quoted := strconv.Quote(name); quoted != `"`+name+`"` || strings.Contains(name, " ") {
		return quoted
	}
	return name
}

// Escape returns line with Go's escapes for all characters that cannot be shown. Input that a message
// repeats could otherwise control the terminal, or forge a line of a log.
func Escape(line string) string {
	var b strings.Builder
	for char := range strings.SplitSeq(line, "") {
		r, _ := utf8.DecodeRuneInString(char)
		if r == utf8.RuneError || !strconv.IsPrint(r) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
	}
	return b.String()
}

// jsonEscaper escapes the control characters that JSON allows unescaped: DEL, and U+0080 to U+009F. Each write must
// be whole JSON text.
type jsonEscaper struct{ w io.Writer }

var rawControl = regexp.MustCompile(`[\x{7f}-\x{9f}]`)

func (e jsonEscaper) Write(text []byte) (int, error) {
	_, err := e.w.Write(rawControl.ReplaceAllFunc(text, func(char []byte) []byte {
		r, _ := utf8.DecodeRune(char)
		return fmt.Appendf(nil, `\u%04x`, r)
	}))
	if err != nil {
		return 0, err
	}
	return len(text), nil
}

// WriteJSON writes v to w as one line of JSON, with all control characters escaped.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(jsonEscaper{w})
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}
