package httpgate

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"example.com/redlock/fence"
)

// Refuse answers r as the gate answers a stale token, so that [Refused] returns the error on the client. Use it in a
// handler that has passed the token to another gate, such as sqlgate, before you write anything else. If a gate has admitted
// r, its Options.OnRefuse is called.
func Refuse(w http.ResponseWriter, r *http.Request, stale *fence.StaleError) {
	setClaim(w.Header(), stale.Seen)
	if admitted, ok := r.Context().Value(admissionKey{}).(admission); ok {
		admitted.gate.refuse(w, r, http.StatusPreconditionFailed, stale)
		return
	}
	sendRefusal(w, r, http.StatusPreconditionFailed, stale.Error())
}

func (g *Gate) refuse(w http.ResponseWriter, r *http.Request, status int, err error) {
	if g.o.OnRefuse != nil {
		g.o.OnRefuse(r, status, err)
	}
	sendRefusal(w, r, status, publicText(status, err))
}

// publicText hides the details of the server's own errors, which can name its hosts and files.
func publicText(status int, err error) string {
	switch {
	case status < http.StatusInternalServerError, errors.Is(err, errNilHandler):
		return err.Error()
	case errors.Is(err, errNoRoom):
		return errNoRoom.Error()
	}
	return "httpgate: the tokens cannot be looked up"
}

// lingerTimeout is how long a client that is still uploading has to notice its refusal.
const lingerTimeout = 2 * time.Second

// sendRefusal is http.Error for a request whose body may still be arriving. Closing an HTTP/1 connection with unread data
// resets it, and the response is lost. nginx then answers 502 and counts the server as down. The response is therefore sent
// first, and the connection stays open until the client stops sending.
func sendRefusal(w http.ResponseWriter, r *http.Request, status int, text string) {
	w.Header().Set(verdictHeader, verdictRefused)
	if r.ProtoMajor != 1 || r.ContentLength == 0 || r.Body == nil {
		http.Error(w, text, status)
		return
	}
	text += "\n"
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Connection", "close") // the rest of the body must not be mistaken for a request
	h.Del("Content-Length")
	if h.Get("Content-Encoding") == "" { // otherwise middleware compresses the text
		h.Set("Content-Length", strconv.Itoa(len(text))) // completes the response before the handler returns
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text)

	// Middleware may hide these two methods. The response is then sent after the loop, and a frozen client gets it once it
	// continues.
	control, deadline := http.NewResponseController(w), time.Now().Add(lingerTimeout)
	if control.Flush() != nil && r.Header.Get("Expect") != "" {
		return // the client may be waiting for the response before it sends anything
	}
	_ = control.SetReadDeadline(deadline)
	for buf := make([]byte, chunkSize); time.Now().Before(deadline); {
		if _, err := r.Body.Read(buf); err != nil {
			return
		}
	}
}
