package difftest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// A crowd finds a blank node that is out of memory. All join the same quarantine, and the
// largest credit counts.
func TestManyHellosAtOnce(t *testing.T) {
	f := setUp(t)
	f.do("FLUSHALL")
	f.do("CONFIG", "SET", "maxmemory", "1")
	guards := make([]string, 50)
	var crowd sync.WaitGroup
	for i := range guards {
		n := f.open(f.server.URL())
		crowd.Go(func() {
			h, err := n.Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Nonce: fmt.Sprint(i)})
			if guards[i] = h.Guard; err == nil {
				_, err = n.Watch(t.Context(), protocol.Watch{Keys: f.keys, Guard: h.Guard, Credit: int64(len(guards) - i)})
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	crowd.Wait()
	for _, guard := range guards {
		if guard != guards[0] {
			t.Fatalf("%q and %q", guards[0], guard)
		}
	}
	lift := protocol.Watch{Keys: f.keys, Guard: guards[0], Lift: true, Need: int64(len(guards)), Conf: usualConf.String()}
	if w, err := f.node.Watch(t.Context(), lift); err != nil || !w.Lifted {
		t.Errorf("Watch returned %+v, %v; want the quarantine lifted", w, err)
	}
}

// Many clients live for one lock.
func TestHelloLoadsAndWritesNothing(t *testing.T) {
	f := setUp(t)
	f.do("SCRIPT", "FLUSH")
	f.do("SAVE")
	f.do("CONFIG", "RESETSTAT")
	if _, err := f.open(f.server.URL()).Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf}); err != nil {
		t.Fatal(err)
	}
	info := f.do("INFO", "commandstats", "persistence")
	for text, want := range map[string]bool{
		"cmdstat_eval:calls=1,": true, "rdb_changes_since_last_save:0": true, "cmdstat_script": false, "cmdstat_evalsha": false,
	} {
		if strings.Contains(info, text) != want {
			t.Errorf("%q, want %v, in\n%s", text, want, info)
		}
	}
}

func TestHelloNamesAMissingRight(t *testing.T) {
	f := setUp(t)
	for but, named := range map[string]string{
		"-get": "GET", "-set": "SET", "-time": "TIME", "-hset": "HSET", "-hmget": "HMGET", "-zrange": "ZRANGE", "-publish": "PUBLISH",
	} {
		if err := f.refusalNames(but, named); err != nil {
			t.Error(err)
		}
	}
	for _, but := range []string{"-eval", "-evalsha", "-script", "-hgetall"} {
		if err := f.helloWithout(but); err != nil {
			t.Errorf("Hello with the ACL rule %s returned %v, want no error", but, err)
		}
	}
}

func TestHelloNamesAMissingRightToSubscribe(t *testing.T) {
	testaid.Nightly(t, "a hello waits only 100 ms to hear that it may not subscribe")
	f := setUp(t)
	for but, named := range map[string]string{"-subscribe": "SUBSCRIBE", "resetchannels": "PUBLISH, SUBSCRIBE"} {
		trial.Run(t, func() error {
			return trial.Timed(40*time.Millisecond, func() error { return f.refusalNames(but, named) })
		})
	}
}

// helloWithout sends a hello as a user who has all rights, except those that an ACL rule removes.
func (f *realNode) helloWithout(rule string) error {
	f.do("ACL", "SETUSER", "u", "reset", "on", ">pw", "~*", "&*", "+@all", rule)
	_, err := f.open("redis://u:pw@"+f.server.Addr()).Hello(f.t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf})
	return err
}

// refusalNames returns an error unless such a hello is refused for the named commands.
func (f *realNode) refusalNames(rule, named string) error {
	err := f.helloWithout(rule)
	if !strings.Contains(fmt.Sprint(err), "run "+named+" on") {
		return fmt.Errorf("%s: got %v, want an error that names %s", rule, err, named)
	}
	wantCallError(f.t, err, false, true)
	return nil
}
