package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

func wantStatus(ctx context.Context, t *testing.T, handler http.Handler, id string, want int) {
	t.Helper()
	request := httptest.NewRequestWithContext(ctx, "POST", "/", nil)
	request.SetPathValue("id", id)
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	if response.Code != want {
		t.Errorf("got %d %q, want %d", response.Code, response.Body, want)
	}
}

func TestAnswersBeforeTheWorkBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		handler := chargeHandler(lk, charge)
		if _, err := lk.Acquire(t.Context(), "order/9", nil); err != nil {
			t.Fatal(err)
		}
		wantStatus(t.Context(), t, handler, "9", http.StatusConflict)
		wantStatus(t.Context(), t, handler, "+009", http.StatusConflict) // the same order

		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		wantStatus(expired, t, handler, "7", http.StatusServiceUnavailable)

		service.Nodes[0].Down(true)
		wantStatus(t.Context(), t, handler, "7", http.StatusServiceUnavailable)
		service.Nodes[0].Down(false)
		wantStatus(t.Context(), t, handler, "8", http.StatusOK)
	})
}

// Each name that is locked leaves a row in a gate's table.
func TestAnUnknownOrderIsNotLocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventAcquiring {
				t.Errorf("locked %q", e.Name)
			}
		}})
		for _, id := range []string{"", "0", "1000001", "seven", "\xff", strings.Repeat("7", 512)} {
			wantStatus(t.Context(), t, chargeHandler(lk, charge), id, http.StatusNotFound)
		}
	})
}

func TestBusyLockInsideTheWorkInvitesNoRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		if _, err := lk.Acquire(t.Context(), "stock", nil); err != nil {
			t.Fatal(err)
		}
		handler := chargeHandler(lk, func(ctx context.Context, _ *redlock.Lease, _ int) error {
			_, err := lk.TryAcquire(ctx, "stock", nil)
			return err
		})
		wantStatus(t.Context(), t, handler, "7", http.StatusInternalServerError)
	})
}

func TestOutageInsideTheWorkInvitesNoRetry(t *testing.T) {
	for name, call := range map[string]func(*redlock.Lease, context.Context) error{
		"Extend":    (*redlock.Lease).Extend,
		"KeepUntil": func(l *redlock.Lease, ctx context.Context) error { return l.KeepUntil(ctx, time.Now().Add(time.Hour)) },
		"Release":   (*redlock.Lease).Release,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, service := locktest.New(t, 1, nil)
				handler := chargeHandler(lk, func(ctx context.Context, l *redlock.Lease, _ int) error {
					service.Nodes[0].Down(true)
					defer service.Nodes[0].Down(false)
					return call(l, ctx)
				})
				wantStatus(t.Context(), t, handler, "7", http.StatusInternalServerError)
			})
		})
	}
}
