package redlock_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"example.com/redlock/locktest"
)

// A readiness probe keeps requests away from an instance that cannot get locks, for example because its password
// is wrong or Redis has just restarted.
func ExampleLocker_Ping() {
	lk := locktest.InMemory()
	defer lk.Close(context.Background())

	ready := func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 800*time.Millisecond)
		defer cancel()
		if err := lk.Ping(ctx); err != nil {
			log.Print(err)
			http.Error(w, "locks are unavailable", http.StatusServiceUnavailable)
		}
	}

	response := httptest.NewRecorder()
	ready(response, httptest.NewRequest("GET", "/readyz", nil))
	fmt.Println(response.Code)
	// Output: 200
}
