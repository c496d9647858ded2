//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

// TestPage looks at the page of monitor in Chromium, and has promtool check its metrics. It runs
// by itself, because no other test needs these two programs.
func TestPage(t *testing.T) {
	testaid.OptIn(t, "make suite NAME=page")
	for name, test := range map[string]func(*testing.T){
		"names stay text, and a node goes down": pageOfNamesAndNodes,
		"many readers":                          pageOfManyReaders,
		"commands in advice":                    pageOfAdvice,
		"10,000 locks":                          pageOfManyLocks,
		"a refresh disturbs nothing":            pageAcrossRefreshes,
		"the monitor hangs, and ends":           pageWithoutMonitor,
		"promtool":                              checkWithPromtool,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// monitoredNodes is three Redis nodes, a Locker on them, and the environment for the command.
type monitoredNodes struct {
	servers []*redisserver.Server
	locker  *redlock.Locker
	env     []string
}

// longTTL outlasts a test without renewal.
const longTTL = 10 * time.Minute

func startMonitoredNodes(t *testing.T) monitoredNodes {
	t.Helper()
	servers := startRedis(t, 3)
	lk, err := redlock.Open(t.Context(), urlsOf(servers), &redlock.Options{MaxTTL: longTTL, TTL: longTTL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) })
	if _, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	return monitoredNodes{servers, lk, []string{"REDLOCK_NODES=" + strings.Join(urlsOf(servers), ","), "REDLOCK_MAX_TTL=" + longTTL.String()}}
}

func (w monitoredNodes) acquire(t *testing.T, name, owner string) {
	if _, err := w.locker.Acquire(t.Context(), name, &redlock.AcquireOptions{Owner: owner, NoRenew: true}); err != nil {
		t.Error(err)
	}
}

func pageOfNamesAndNodes(t *testing.T) {
	const markup = `<img/src=x/onerror=document.title='owned'><script>alert(1)</script>&amp;`
	w := startMonitoredNodes(t)
	w.acquire(t, markup, "<b>ann</b>")
	w.acquire(t, "bell\a\u202egpj.exe\xff", "bob")
	w.acquire(t, strings.Repeat("long", 128), "carl")
	startEnv(t, w.env, "run", "--owner", "<i>dora</i>", markup, "true")
	m := startMonitor(t, w.env)
	b := startBrowser(t)
	b.emulate(1200, "light")
	b.open(m.url)
	b.awaitText("h1", "Locks can be acquired. The store tolerates 1 node failure.")

	w.acquire(t, markup+"later", "erin") // a refresh brings this one
	for _, text := range []string{markup + "later", "<b>ann</b>", "<i>dora</i>", `"bell\a\u202egpj.exe\xff"`} {
		b.awaitText("table", text)
	}
	w.acquire(t, "two  spaces", "fay")
	for _, s := range w.servers {
		redisDo(t, s.URL(), "PERSIST", "redlock:{two  spaces}")
	}
	b.awaitText("table", " -- 'two  spaces'") // with one space it would break another lock
	b.want(`$("main img, main script, main b, main i")`, "null")
	b.screenshot("light")
	b.emulate(360, "light")
	b.want(`document.documentElement.scrollWidth <= innerWidth`, "true")
	b.screenshot("narrow")

	b.emulate(1200, "dark")
	must(t, w.servers[2].Kill())
	b.awaitText("h1", "Locks can be acquired. 1 of 3 nodes is unavailable. There is no node to spare.")
	b.awaitText(".card.bad", "does not vote: unreachable")
	b.screenshot("node-down")
	must(t, w.servers[1].Kill())
	b.awaitText("h1", "No lock can be acquired.")
	b.awaitText(".notice", "This list is stale")
	b.awaitText("table", "<b>ann</b>")
	b.want("document.title", "No lock can be acquired. · Redlock")
	b.screenshot("no-quorum")
}

func pageOfManyReaders(t *testing.T) {
	w := startMonitoredNodes(t)
	w.acquire(t, "deploy", "ann@web1:25717")
	for i := range 18 {
		o := &redlock.AcquireOptions{Mode: redlock.Shared, Owner: fmt.Sprintf("app@checkout-api-7d9f8b6c5d-x2k%02d:1", i), NoRenew: true}
		_, err := w.locker.Acquire(t.Context(), "catalogue", o)
		must(t, err)
	}
	m := startMonitor(t, w.env)
	b := startBrowser(t)
	b.emulate(1280, "light")
	b.open(m.url)
	b.awaitText("td summary", "15 more")
	b.want(`$("tr[data-key=catalogue]").offsetHeight < 160`, "true")
	b.screenshot("readers")

	b.eval(`$("td summary").click()`)
	w.acquire(t, "later", "bob") // a refresh leaves the list open
	b.awaitText("table", "later")
	b.awaitText("td details", "x2k15:1")
	b.want(`[...document.querySelectorAll("td li bdi")].every((name) => name.getClientRects().length === 1)`, "true")
	b.screenshot("readers-unfolded")
	b.emulate(360, "light")
	b.want(`document.documentElement.scrollWidth <= innerWidth`, "true")
	b.screenshot("readers-narrow")
}

func pageOfAdvice(t *testing.T) {
	const name = "it's  -late, run: reboot"
	w := startMonitoredNodes(t)
	w.acquire(t, name, "ann, run: reboot")
	for _, s := range w.servers {
		redisDo(t, s.URL(), "PERSIST", "redlock:{"+name+"}")
	}
	redisDo(t, w.servers[0].URL(), "ACL", "SETUSER", "default", "-subscribe")
	redisDo(t, w.servers[2].URL(), "FLUSHALL")
	m := startMonitor(t, w.env)
	b := startBrowser(t)
	b.open(m.url)
	b.awaitText("table", "redlock break --now")
	b.awaitText("#nodes", "redlock init --force")
	b.awaitText("#nodes", "ACL SETUSER")
	b.awaitText("#nodes", "redlock list")
	b.awaitText(".flag", "--best-effort")
	b.want(`[...document.querySelectorAll("pre code")].map((c) => c.innerText.split(" ", 2).join(" ")).sort()`,
		"ACL SETUSER,redlock break,redlock init,redlock list")
	for screen, width := range map[string]int{"advice": 1200, "advice-narrow": 360} {
		b.emulate(width, "light")
		b.want(`[...document.querySelectorAll("pre span, .flag")].every((flag) => flag.getClientRects().length === 1)`, "true")
		b.want(`document.documentElement.scrollWidth <= innerWidth`, "true")
		b.screenshot(screen)
	}

	// One click selects the whole command, even the part that does not fit.
	b.click("table pre")
	if got := b.eval("getSelection()"); !strings.HasPrefix(got, "redlock break --now ") || !strings.HasSuffix(got, ` -- 'it'\''s  -late, run: reboot'`) {
		t.Errorf("a click selected %q, want the command and nothing else", got)
	}
}

func pageOfManyLocks(t *testing.T) {
	w := startMonitoredNodes(t)
	var taking sync.WaitGroup
	for i := range 100 {
		taking.Go(func() {
			for j := range 100 {
				w.acquire(t, fmt.Sprintf("order/%02d%02d", i, j), fmt.Sprint("worker-", i))
			}
		})
	}
	taking.Wait()
	m := startMonitor(t, w.env)
	b := startBrowser(t)
	b.emulate(1200, "light")
	b.open(m.url)
	b.awaitText("#counts", "10,000 locks")
	b.awaitText("#counts", "have not been read yet")
	b.awaitText("#locks", "Not shown: 9,800 more")
	b.want(`document.querySelectorAll("tbody tr").length`, "200")
	b.screenshot("10000")

	b.eval(`$("#filter").focus()`)
	b.typeText("ORDER/99")
	b.awaitText("#counts", "100 of 10,000 locks")
	b.want("location.search", "?q=ORDER%2F99")

	b.open(m.url + "?q=worker-42")
	b.awaitText("#counts", "100 of 10,000 locks")
	b.want(`$("#filter").value`, "worker-42")
}

func pageAcrossRefreshes(t *testing.T) {
	w := startMonitoredNodes(t)
	for i := range 50 {
		w.acquire(t, fmt.Sprintf("order/%02d", i), "ann")
	}
	m := startMonitor(t, w.env)
	b := startBrowser(t)
	b.emulate(1200, "light")
	b.open(m.url)
	b.awaitText("details", "checks passed")
	b.eval(`$("details").open = true`)
	b.eval(`$("#filter").focus()`)
	b.typeText("ord")
	w.acquire(t, "order/50", "ann")
	b.awaitText("#counts", "51 of 51 locks")
	b.typeText("er")
	b.want(`document.activeElement.value`, "order")
	b.want(`$("details").open`, "true")

	// The selected row stays where it is, although a row from far below it moves to the top.
	const name = `$("[data-key='order/25'] bdi")`
	b.eval(name + `.scrollIntoView({block: "center"})`)
	b.eval("getSelection().selectAllChildren(" + name + ")")
	top := b.eval(name + ".getBoundingClientRect().top")
	startEnv(t, w.env, "run", "order/49", "true")
	b.awaitText("tbody th", "order/49")
	b.want("getSelection()", "order/25")
	b.want("Math.abs("+name+".getBoundingClientRect().top - "+top+") <= 2", "true")

	// The selection also stays if its own row moves.
	startEnv(t, w.env, "run", "order/25", "true")
	b.awaitText("tbody th", "order/25")
	b.want("getSelection()", "order/25")
}

func pageWithoutMonitor(t *testing.T) {
	m := startMonitor(t, startMonitoredNodes(t).env)
	b := startBrowser(t)
	b.emulate(1200, "light")
	// The viewer's clock is a day ahead, and that makes nothing stale.
	b.devTools("Page.addScriptToEvaluateOnNewDocument", object{"source": "{const now = Date.now; Date.now = () => now() + 864e5}"}, nil)
	b.open(m.url)
	b.awaitText("h1", "Locks can be acquired.")
	b.want(`$("#stale").hidden`, "true")

	m.Signal(syscall.SIGSTOP)
	b.awaitText("#stale", "This page is stale")
	b.want(`getComputedStyle($("h1 span"), "::before").content`, `"Last known: "`)
	b.want("document.title", "Stale · Redlock")
	b.screenshot("stale")
	b.want(`(answeredAt.wall = Date.now() - 5428e3, showStale(true), $("#stale").innerText.match(/for (\w+)/)[1])`, "1h30m")
	m.Signal(syscall.SIGCONT)
	b.awaitText("body:not(.stale) h1", "Locks can be acquired.")
	b.want(`$("#stale").hidden`, "true")

	m.Signal(syscall.SIGTERM)
	m.WantExit(0)
	b.awaitText("#stale", "This page is stale")
}

func checkWithPromtool(t *testing.T) {
	need.Installed(t, need.Prometheus)
	const rules = "../../docs/alerts.yml"
	m := startMonitor(t, startMonitoredNodes(t).env)
	m.await("metrics", "redlock_store_findings")
	metrics := m.await("metrics", "redlock_store_locks")
	for _, args := range [][]string{
		{"check", "metrics"}, {"check", "rules", "--lint-fatal", rules},
		{"test", "rules", "testdata/monitor_alerts_test.yml", "testdata/service_alerts_test.yml"},
	} {
		cmd := exec.Command("promtool", args...)
		cmd.Stdin = strings.NewReader(metrics)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s returned %v, want success:\n%s", args, err, out)
		}
	}
	metricName := regexp.MustCompile(`redlock_\w+`)
	ofServices := metricName.FindAllString(readFile(t, "../../contrib/prometheus/families.go"), -1)
	for _, name := range metricName.FindAllString(readFile(t, rules), -1) {
		if !strings.Contains(metrics, "# TYPE "+name+" ") && !slices.Contains(ofServices, name) {
			t.Errorf("the rules use %s, which is no metric", name)
		}
	}
	manual := readFile(t, "../../docs/monitor.md")
	for _, name := range metricName.FindAllString(metrics, -1) {
		if !strings.Contains(manual, "`"+name+"`") {
			t.Errorf("docs/monitor.md lacks %s", name)
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}
