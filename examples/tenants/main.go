// Command tenants lets each tenant run two exports at a time, and answers further requests with 429.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func main() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())

	began, finish := make(chan struct{}), make(chan struct{})
	export := func(_ http.ResponseWriter, r *http.Request) {
		if r.PathValue("tenant") == "acme" { // its exports are slow
			began <- struct{}{}
			<-finish
		}
	}
	mux := http.NewServeMux()
	mux.Handle("POST /{tenant}/export", limitPerTenant(lk, export))
	post := func(tenant string) {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest("POST", "/"+tenant+"/export", nil))
		fmt.Printf("%s: %d\n", tenant, response.Code)
	}

	var slow sync.WaitGroup
	for range 2 {
		slow.Go(func() { post("acme") })
		<-began
	}
	post("acme")
	post("globex")
	close(finish)
	slow.Wait()
}

func limitPerTenant(lk *redlock.Locker, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		exports, err := semaphore.New(lk, "export/"+r.PathValue("tenant"), 2)
		if err != nil {
			http.Error(w, "the tenant's name is too long", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), time.Second) // limits the wait during an outage
		defer cancel()
		slot, err := exports.TryAcquire(ctx, nil)
		switch {
		case errors.Is(err, redlock.ErrHeld):
			w.Header().Set("Retry-After", "1")
			http.Error(w, "too many exports at once", http.StatusTooManyRequests)
		case err != nil:
			log.Print(err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		default:
			defer slot.Release(r.Context())
			next(w, r)
		}
	}
}
