//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
)

var screenshots = flag.String("screenshots", "", "the `folder` for the screenshots of TestPage")

// browser is a headless Chromium. ChromeDriver drives it, and speaks WebDriver: JSON over HTTP.
type browser struct {
	t *testing.T
	// url is the driver's URL at first, and later the session's.
	url string
}

type object = map[string]any

func startBrowser(t *testing.T) *browser {
	t.Helper()
	need.Installed(t, need.Chromium)
	// With port 0 ChromeDriver picks a port that is free for IPv6, and exits if it is taken for IPv4.
	cmd := exec.Command("chromedriver", "--port="+cliproc.FreePorts())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	driver := startCommand(t, cmd)
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }) // with the browser
	b := &browser{t: t}
	for b.url == "" {
		if _, port, found := strings.Cut(driver.Line(), "started successfully on port "); found {
			b.url = "http://127.0.0.1:" + strings.TrimSuffix(port, ".")
		}
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--remote-debugging-pipe",
	}
	if os.Geteuid() == 0 { // Chromium does not start otherwise
		args = append(args, "--no-sandbox")
	}
	var session struct{ SessionID string }
	b.call("POST", "/session", object{"capabilities": object{"alwaysMatch": object{"goog:chromeOptions": object{"args": args}}}}, &session)
	b.url += "/session/" + session.SessionID
	t.Cleanup(func() { b.call("DELETE", "", object{}, nil) }) // that removes its profile
	return b
}

// call sends a command, and decodes its value into result unless that is nil.
func (b *browser) call(method, path string, parameters object, result any) {
	b.t.Helper()
	body, err := json.Marshal(parameters)
	if err != nil {
		b.t.Fatal(err)
	}
	request, err := http.NewRequest(method, b.url+path, bytes.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	response, err := webClient.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil {
		err = json.Unmarshal(answer, &struct{ Value any }{result})
	}
	if err != nil || response.StatusCode != http.StatusOK {
		b.t.Fatalf("%s %s: the driver answered %s (%v), want 200 OK and JSON: %s", path, body, response.Status, err, answer)
	}
}

func (b *browser) open(url string) {
	b.t.Helper()
	b.call("POST", "/url", object{"url": url}, nil)
}

// eval returns the value of a JavaScript expression, as a string. In it $ is querySelector.
func (b *browser) eval(expression string) (value string) {
	b.t.Helper()
	script := "const $ = (s) => document.querySelector(s); return String(" + expression + ")"
	b.call("POST", "/execute/sync", object{"script": script, "args": []string{}}, &value)
	return value
}

func (b *browser) want(expression, want string) {
	b.t.Helper()
	if got := b.eval(expression); got != want {
		b.t.Errorf("%s is %q, want %q", expression, got, want)
	}
}

// awaitText waits until the element that selector finds is visible, and shows text.
func (b *browser) awaitText(selector, text string) {
	b.t.Helper()
	await.True(b.t, patience, selector+" shows "+text, func() bool {
		return strings.Contains(b.eval(`$("`+selector+`")?.checkVisibility() && $("`+selector+`").innerText`), text)
	})
}

// devTools sends a command of Chromium's own protocol.
func (b *browser) devTools(command string, parameters object, result any) {
	b.t.Helper()
	b.call("POST", "/goog/cdp/execute", object{"cmd": command, "params": parameters}, result)
}

// click clicks on the element that selector finds.
func (b *browser) click(selector string) {
	b.t.Helper()
	var element map[string]string // the only value is its ID
	b.call("POST", "/element", object{"using": "css selector", "value": selector}, &element)
	for _, id := range element {
		b.call("POST", "/element/"+id+"/click", object{}, nil)
	}
}

// typeText enters text where the focus is.
func (b *browser) typeText(text string) {
	b.t.Helper()
	b.devTools("Input.insertText", object{"text": text}, nil)
}

// emulate sets the width of the window, and the colour scheme: light or dark.
func (b *browser) emulate(width int, scheme string) {
	b.t.Helper()
	b.devTools("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.devTools("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// screenshot writes NAME.png if the flag -screenshots is given.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	var png struct{ Data []byte }
	b.devTools("Page.captureScreenshot", object{}, &png)
	must(b.t, os.MkdirAll(*screenshots, 0o755))
	must(b.t, os.WriteFile(filepath.Join(*screenshots, name+".png"), png.Data, 0o644))
}
