package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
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
		ctx, cancel := context.WithTimeout(r.Context(), 800*time.Millisecond)
		defer cancel()
		// A quarantine counts as ready, because it may not end unless a client asks for a lock.
		if err := lk.Ping(ctx); err != nil && !errors.Is(err, redlock.ErrQuarantined) {
			log.Print(err)
			http.Error(w, "locks are unavailable", http.StatusServiceUnavailable)
		}
	}

	response := httptest.NewRecorder()
	ready(response, httptest.NewRequest("GET", "/readyz", nil))
	fmt.Println(response.Code)
	// Output: 200
}
