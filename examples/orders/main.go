// Command orders is a web service that locks an order while it charges it:
//
//	go run ./examples/orders &
//	curl -i -X POST localhost:8080/orders/7/charge
//
// It keeps its locks in memory. To use Redis, pass -redis redis://localhost:6379, and either run
// "redlock init" first, which waits 45 s on a new server, or add -best-effort.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func main() {
	address := flag.String("listen", "localhost:8080", "the address to listen on")
	redis := flag.String("redis", "", "the URL of a Redis, such as redis://localhost:6379")
	bestEffort := flag.Bool("best-effort", false, "use a Redis without running redlock init")
	flag.Parse()

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	lk, err := open(*redis, *bestEffort)
	if err != nil {
		log.Fatal(err)
	}
	checkConnection(lk)
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}/charge", chargeHandler(lk, charge))
	if err := serve(&http.Server{Handler: mux}, listener, lk); err != nil {
		log.Fatal(err)
	}
}

func open(redis string, bestEffort bool) (*redlock.Locker, error) {
	if redis == "" {
		return locktest.InMemory(), nil
	}
	return redlock.Open(context.Background(), []string{redis}, &redlock.Options{BestEffort: bestEffort})
}

// checkConnection waits for the end of a quarantine, and exits if the store is unusable for another reason.
func checkConnection(lk *redlock.Locker) {
	ctx := context.Background() // Ping gives up by itself after a few seconds
	err := lk.Ping(ctx)
	for errors.Is(err, redlock.ErrQuarantined) { // the Locker logs why, and for how long
		time.Sleep(time.Second)
		err = lk.Ping(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// lastLogged is the minute in which logOccasionally was last called.
var lastLogged atomic.Int64

// logOccasionally logs one error a minute, because every request fails during an outage.
func logOccasionally(err error) {
	if minute := time.Now().Unix() / 60; lastLogged.Swap(minute) != minute {
		log.Print(err)
	}
}

func chargeHandler(lk *redlock.Locker, charge func(context.Context, *redlock.Lease, int) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.Atoi(r.PathValue("id"))
		if err != nil || !orderExists(id) {
			http.NotFound(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		lease, err := lk.Acquire(ctx, "order/"+strconv.Itoa(id), &redlock.AcquireOptions{Wait: time.Second})
		if errors.Is(err, redlock.ErrHeld) {
			http.Error(w, "the order is busy: retry", http.StatusConflict)
			return
		} else if err != nil {
			logOccasionally(err)
			http.Error(w, "locks are unavailable: retry", http.StatusServiceUnavailable)
			return
		}
		if err := lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) error { return charge(ctx, l, id) }); err != nil {
			log.Printf("order %d: %v", id, err)
			http.Error(w, "failed: check the order before you retry", http.StatusInternalServerError)
			return
		}
		fmt.Fprintln(w, "charged")
	}
}

// orderExists stands for a look-up in the database.
func orderExists(id int) bool { return 1 <= id && id <= 1_000_000 }

// charge stands for work that must not be done twice. Real work can pass the lease's token to a gate.
func charge(ctx context.Context, _ *redlock.Lease, id int) error {
	select {
	case <-time.After(20 * time.Millisecond):
		fmt.Printf("charged order %d\n", id)
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// serve answers requests until the process is told to stop.
func serve(server *http.Server, listener net.Listener, lk *redlock.Locker) error {
	stopping, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	fmt.Println("listening on", listener.Addr())
	select {
	case err := <-failed:
		return cmp.Or(err, lk.Close(context.Background()))
	case <-stopping.Done():
	}

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		log.Print("requests are still in progress: ", err)
	}
	return lk.Close(ctx)
}
