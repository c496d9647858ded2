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
		if _, err := lk.Acquire(t.Context(), "order/busy", nil); err != nil {
			t.Fatal(err)
		}
		wantStatus(t.Context(), t, handler, "busy", http.StatusConflict)
		wantStatus(t.Context(), t, handler, strings.Repeat("7", 512), http.StatusBadRequest)

		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		wantStatus(expired, t, handler, "7", http.StatusServiceUnavailable)

		service.Nodes[0].Down(true)
		wantStatus(t.Context(), t, handler, "7", http.StatusServiceUnavailable)
		service.Nodes[0].Down(false)
		wantStatus(t.Context(), t, handler, "8", http.StatusOK)
	})
}

func TestBusyLockInsideTheWorkInvitesNoRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		if _, err := lk.Acquire(t.Context(), "stock", nil); err != nil {
			t.Fatal(err)
		}
		handler := chargeHandler(lk, func(ctx context.Context, _ *redlock.Lease, _ string) error {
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
				handler := chargeHandler(lk, func(ctx context.Context, l *redlock.Lease, _ string) error {
					service.Nodes[0].Down(true)
					defer service.Nodes[0].Down(false)
					return call(l, ctx)
				})
				wantStatus(t.Context(), t, handler, "7", http.StatusInternalServerError)
			})
		})
	}
}
