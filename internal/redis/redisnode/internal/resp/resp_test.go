package resp

import (
	"bufio"
	"bytes"
	"io"
	"maps"
	"reflect"
	"strings"
	"testing"
)

func TestReadReply(t *testing.T) {
	for text, want := range map[string]any{
		"+OK\r\n":                       "OK",
		":-12\r\n":                      int64(-12),
		"$-1\r\n":                       nil,
		"*-1\r\n":                       nil,
		"$0\r\n\r\n":                    "",
		"$4\r\na\r\nb\r\n":              "a\r\nb",
		"-NOPERM no\r\n":                Error("NOPERM no"),
		"*3\r\n$1\r\na\r\n*0\r\n:7\r\n": []any{"a", []any{}, int64(7)},
	} {
		r := bufio.NewReader(strings.NewReader(text))
		if got, err := Read(r); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Read(%q) returned %#v, %v, want %#v", text, got, err, want)
		}
		if r.Buffered() != 0 {
			t.Errorf("%q: %d bytes are left", text, r.Buffered())
		}
	}
}

// An invalid or oversized reply is rejected before memory is allocated for it.
func TestReadBadReplies(t *testing.T) {
	for text, says := range map[string]string{
		"HTTP/1.1 400 Bad Request\r\n\r\n": "no Redis server",
		"\x15\x03\x01\x00\x02\x02P\n":      "no Redis server",
		"\n":                               "no Redis server",
		"$x\r\n":                           "no Redis server",
		"$-2\r\n":                          "no Redis server",
		":1.5\r\n":                         "no Redis server",
		"$1\r\nabc\r\n":                    "no Redis server",
		strings.Repeat("a", 5000):          "no Redis server",
		"$2000000000\r\n":                  "larger than 64 MiB",
		"*2000000000\r\n":                  "larger than 64 MiB",
		"*2\r\n$60000000\r\n":              "EOF",
		strings.Repeat("*1\r\n", 100):      "nested too deeply",
		strings.Repeat("*4000000\r\n", 2):  "larger than 64 MiB",
		"$5\r\nabc":                        "EOF",
		"":                                 "EOF",
	} {
		got, err := Read(bufio.NewReader(strings.NewReader(text)))
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.40q: %v, %v, want %q", text, got, err, says)
		}
	}
}

// The lines of a reply count, too: each may be as long as the buffer.
func TestReplyOfLongLines(t *testing.T) {
	line := "+" + strings.Repeat("a", 60_000) + "\r\n"
	parts := []io.Reader{strings.NewReader("*2000\r\n")}
	for range 2000 {
		parts = append(parts, strings.NewReader(line))
	}
	_, err := Read(bufio.NewReaderSize(io.MultiReader(parts...), BufferSize))
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got error %v, want one about the limit of 64 MiB", err)
	}
}

func FuzzReadReply(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nabc\r\n:1\r\n"))
	f.Add([]byte("*2\r\n*-1\r\n-ERR x\r\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = Read(bufio.NewReader(bytes.NewReader(text))) // must not hang or panic
	})
}

// A command is read back as it was written, whatever bytes are in it.
func FuzzCommand(f *testing.F) {
	f.Add("SET", "a\r\n$1", "")
	f.Fuzz(func(t *testing.T, a, b, c string) {
		raw := AppendCommand(nil, []string{a, b, c})
		got, err := Read(bufio.NewReader(bytes.NewReader(raw)))
		if want := []any{a, b, c}; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	})
}

// Count finds every value that can be read, and none for which a reader would have to wait.
func FuzzCountValues(f *testing.F) {
	f.Add([]byte("*3\r\n$4\r\na\r\nb\r\n*0\r\n*1\r\n$-1\r\n*-1\r\n$0\r\n\r\n-ERR x\r\n$1\r\na\r"))
	f.Add([]byte(":1\r\n$9223372036854775807\r\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, read := bufio.NewReader(bytes.NewReader(text)), 0
		_, err := Read(r)
		for ; err == nil; read++ {
			_, err = Read(r)
		}
		incomplete := err == io.EOF || err == io.ErrUnexpectedEOF
		if got := Count(text); got < read || got > read && incomplete {
			t.Errorf("counted %d, but read %d before %v", got, read, err)
		}
	})
}

func TestPairs(t *testing.T) {
	want := map[string]string{"a": "1", "b": ""}
	for _, reply := range []any{[]any{"a", "1", "b", ""}, []any{"a", "1", "b", nil, "c"}} {
		if got := Pairs(reply); !maps.Equal(got, want) {
			t.Errorf("Pairs(%v) returned %v, want %v", reply, got, want)
		}
	}
	if got := Pairs("x"); got != nil {
		t.Errorf("Pairs of a string returned %v, want nil", got)
	}
}
