package httpgate_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"example.com/redlock/fence"
	"example.com/redlock/fence/filegate"
	"example.com/redlock/fence/httpgate"
)

// The server puts its handler behind a gate; a client sends all requests of one
// lease, reads included, through a client of their own.
func Example() {
	dir, err := os.MkdirTemp("", "gates") // a real server uses a directory beside its data
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	gate, err := durableGate(dir, func(r *http.Request) string { return strings.TrimPrefix(r.URL.Path, "/") })
	if err != nil {
		fmt.Println(err)
		return
	}
	server := httptest.NewServer(gate.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "done")
	})))
	defer server.Close()

	first := httpgate.Open(server.Client(), "invoice/42", 33) // lease.Name(), lease.Token()
	second := httpgate.Open(server.Client(), "invoice/42", 34)
	for _, client := range []*http.Client{first, second, first} {
		resp, err := client.Get(server.URL + "/invoice/42")
		if err != nil {
			fmt.Println(err)
			return
		}
		resp.Body.Close()
		fmt.Println(resp.StatusCode, httpgate.Refused(resp))
	}
	// Output:
	// 200 <nil>
	// 200 <nil>
	// 412 fence: exclusive token 33 is stale for "invoice/42": the gate was opened with exclusive token 34
}

func durableGate(dir string, lockName func(*http.Request) string) (*httpgate.Gate, error) {
	store, err := filegate.NewStore(dir)
	if err != nil {
		return nil, err
	}
	return httpgate.New(lockName, &httpgate.Options{Store: store})
}

// Each replica of a service has its own tokens, so the handler also checks the token in the database that they share.
func ExampleRefuse() {
	gate, err := httpgate.New(func(*http.Request) string { return "apples" }, &httpgate.Options{Store: new(httpgate.Memory)})
	if err != nil {
		fmt.Println(err)
		return
	}
	database := fence.Gate{Exclusive: 34} // another replica has served a newer holder
	server := httptest.NewServer(gate.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		claim, _ := httpgate.ClaimOf(r.Context())
		_, err := database.Open(claim) // a real handler passes claim.Token to pgxgate.Do or sqlgate's Do
		if stale, ok := errors.AsType[*fence.StaleError](err); ok {
			httpgate.Refuse(w, r, stale)
		} else if err != nil {
			http.Error(w, "the sale failed", http.StatusInternalServerError)
		}
	})))
	defer server.Close()

	resp, err := httpgate.Open(server.Client(), "apples", 33).Post(server.URL, "text/plain", strings.NewReader("sell 3"))
	if err != nil {
		fmt.Println(err)
		return
	}
	resp.Body.Close()
	fmt.Println(resp.StatusCode, httpgate.Refused(resp))
	// Output:
	// 412 fence: exclusive token 33 is stale for "apples": the gate was opened with exclusive token 34
}
