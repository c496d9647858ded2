package monitor

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/nodetext"
)

func TestDurationText(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second:               "0s",
		59 * time.Second:           "59s",
		time.Minute:                "1m",
		time.Hour:                  "1h",
		5428 * time.Second:         "1h30m",
		48*time.Hour + time.Minute: "2d",
		50 * time.Hour:             "2d2h",
	} {
		if got := durationText(d); got != want {
			t.Errorf("durationText(%v) = %q, want %q", d, got, want)
		}
	}
}

func TestALongPauseIsShownInHoursAndMinutes(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, nodes, redlock.Options{MaxTTL: time.Hour})
				f.monitor.words = nodetext.For(nodes)
				f.start()
				time.Sleep(soon)
				f.Nodes[0].Restart(false)
				for range 10 { // before and after the doctor has run again
					time.Sleep(soon)
					if raw := regexp.MustCompile(`[^>]*(\d s\b|votes in \S+m\S+s\b)[^<]*`).FindAllString(f.get("/"), -1); raw != nil {
						t.Fatalf("the page counts seconds in %q", raw)
					}
				}
				f.want("/", "paused for 1h")
			})
		})
	}
}

func TestMessagesAreSplitBeforeTheirCommand(t *testing.T) {
	const odd = `it's "odd", run: reboot; paused for 100 s`
	var plain cmdline.Writer
	withPassword := cmdline.Writer{Proviso: "with the password in place of " + store.Placeholder}.With("nodes", "redis://u:"+store.Placeholder+"@h:1")
	for _, want := range []message{
		{"if it's dead, run:", "redlock break --now -- " + cmdline.ShellWord(odd)},
		{"if it's dead, run with the same REDLOCK_NODES:", "redlock break --now -- 'run: x'"},
		{"the key " + cmdline.ShellWord(odd) + " is odd, so run:", "redlock list"},
		{"the lock " + strconv.Quote(odd) + " is odd; run:", "redlock list"},
		{"the key " + cmdline.ShellWord(odd) + " is an application's data", ""},
		{"the lock " + strconv.Quote(odd) + " has no TTL", ""},
		{"in redis-cli as an administrator, run:", "ACL SETUSER app '&redlock:wake:*'"},
		{"set etcdctl's login and TLS variables if needed, and run:", "ETCDCTL_ENDPOINTS='http://h:1' etcdctl del -- 'k'"},
		{`connect to the database "my db" and run:`, "GRANT USAGE ON SCHEMA locks TO app;"},
		{"further checks could not run: timeout", ""},
		{"not known whether it was upgraded: run it again: timeout", ""},
	} {
		if got := newMessage(strings.TrimSpace(want.Sentence + " " + want.Command)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, suggestion := range []string{plain.Doctor().String(), withPassword.Doctor().String()} {
		if got := newMessage("for details, " + suggestion); !strings.HasPrefix(got.Command, "redlock doctor") {
			t.Errorf("got %q, want the command redlock doctor", got)
		}
	}
}

func TestANameCannotPassForACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.Nodes[0].Set("redlock:{it's odd, run: reboot}", "junk", 0)
		f.acquire("deploy", redlock.AcquireOptions{Owner: "ann, run: reboot"})
		f.start()
		time.Sleep(soon)
		f.want("/", "use another name", "<span>redlock list</span></code>", "-<span>reboot")
	})
}
