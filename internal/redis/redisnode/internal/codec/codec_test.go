package codec

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

const (
	idA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	idB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

var keyspace = protocol.Keyspace{Namespace: "redlock"}

func TestDecodeScan(t *testing.T) {
	for _, test := range []struct {
		reply any
		keys  []string
		next  string
	}{
		{[]any{"0", []any{}}, []string{}, ""},
		{[]any{"18446744073709551615", []any{"a", "\xff"}}, []string{"a", "\xff"}, "18446744073709551615"},
	} {
		keys, next, err := DecodeScan(test.reply)
		if err != nil || !reflect.DeepEqual(keys, test.keys) || next != test.next {
			t.Errorf("%v: got %q, %q, %v", test.reply, keys, next, err)
		}
	}
	for _, reply := range []any{
		nil, "0", []any{}, []any{"0"}, []any{"0", nil}, []any{"0", "a"}, []any{int64(0), []any{}}, []any{"0", []any{int64(1)}},
		[]any{"0", []any{}, []any{}},
	} {
		if keys, next, err := DecodeScan(reply); !errors.Is(err, resp.ErrMalformed) {
			t.Errorf("%v is read as %q, %q, %v", reply, keys, next, err)
		}
	}
}

func TestDecodeQueue(t *testing.T) {
	got, err := decodeQueue([]any{"7", "w1 c s a label", "12", "junk", "13", "w2 c x", "inf", "w3 d x", "14"})
	want := protocol.QueueReply{Waiting: 7, First: []protocol.Entry{
		{Place: protocol.Place{Waiter: "w1", Client: "c", Mode: protocol.Shared, Owner: "a label"}, Ticket: 12},
		{Place: protocol.Place{Waiter: "w3", Client: "d"}, Ticket: 14},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decodeQueue returned %+v, %v, want %+v", got, err, want)
	}
	for _, reply := range []any{nil, []any{}, []any{"x"}, []any{"1", "w"}, []any{"1", "w", "x", ""}, []any{"1", "w", nil}} {
		if got, err := decodeQueue(reply); !errors.Is(err, resp.ErrMalformed) {
			t.Errorf("%v is read as %+v, %v", reply, got, err)
		}
	}
}

func TestDecodeAnswers(t *testing.T) {
	for text, want := range map[string]protocol.Answer{
		"N":                       {Code: protocol.NoGuard},
		"T 8 17 2":                {Code: protocol.Turn, Lapsed: true, Counter: 17, Ahead: 2},
		"H 3 0 0 -1 7 2 id  a b ": {Code: protocol.Held, Queued: true, Kept: true, Remaining: -1, Token: 7, Readers: 2, Holder: "id", Owner: " a b "},
		"E NOPERM no":             {Code: protocol.Failed, Err: "NOPERM no", Denied: true},
	} {
		var got protocol.Answer
		if err := decodeAnswer(&got, protocol.Enter, []byte(text)); err != nil || got != want {
			t.Errorf("%q is read as %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "Y", "G", "GG", "G 0 1", "G 0 -1 0", "G 32 1 0", "G 0 9007199254740991 0", "G 0 1 0 x", "H", "H 0 0 0 -2 1 0 id", "H 0 0 0 5 1 0 "} {
		if err := decodeAnswer(new(protocol.Answer), protocol.Replace, []byte(text)); !errors.Is(err, resp.ErrMalformed) {
			t.Errorf("decodeAnswer(%q) returned %v, want ErrMalformed", text, err)
		}
	}
}

func TestDecodeWake(t *testing.T) {
	want := protocol.Wake{Client: "c", Counter: 7, Place: "w c x", Name: "a name"}
	if got, ok := DecodeWake("c", "7 5 w c xa name"); !ok || got != want {
		t.Errorf("DecodeWake returned %+v, %v, want %+v, true", got, ok, want)
	}
	for _, text := range []string{"", "7", "x 1 ab", "7 -1 ab", "7 3 ab"} {
		if got, ok := DecodeWake("c", text); ok {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for kind, text := range []string{"G 3 7 0", "Y", "H 0 7 2 100 7 0 " + idA + " a b", "E x", "7 5 w c xname"} {
		f.Add(uint8(kind), text)
	}
	f.Fuzz(func(t *testing.T, kind uint8, text string) {
		if wake, ok := DecodeWake("c", text); ok && !strings.HasSuffix(text, wake.Place+wake.Name) {
			t.Errorf("%q is read as %+v", text, wake)
		}
		var a protocol.Answer
		if decodeAnswer(&a, protocol.Kind(1+kind%9), []byte(text)) == nil {
			wantWellFormed(t, a)
		}
	})
}

func wantWellFormed(t *testing.T, a protocol.Answer) {
	if a.Code.String() == "unknown" || a.Remaining < -1 || a.Token >= protocol.MaxExact || a.Counter >= protocol.MaxExact-1 {
		t.Errorf("read as %+v", a)
	}
}
