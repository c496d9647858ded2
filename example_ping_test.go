package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// A readiness probe keeps an instance with a wrong address or password from receiving requests.
func ExampleLocker_Ping() {
	lk := locktest.InMemory()
	defer lk.Close(context.Background())

	ready := func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		// A quarantine counts as ready, because it ends only after a client has asked for a lock.
		if err := lk.Ping(ctx); err != nil && !errors.Is(err, redlock.ErrQuarantined) {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}

	response := httptest.NewRecorder()
	ready(response, httptest.NewRequest("GET", "/readyz", nil))
	fmt.Println(response.Code)
	// Output: 200
}
