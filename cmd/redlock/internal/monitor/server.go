package monitor

import (
	"bytes"
	"context"
	"embed"
	"html/template"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

//go:embed web
var web embed.FS

// contentPolicy lets the page load its own three files and fetch itself, and nothing else.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// Serve polls the store and answers requests until ctx ends. Then it closes l and returns nil.
func (m *Monitor) Serve(ctx context.Context, l Listener, log *slog.Logger) error {
	server := &http.Server{
		Handler:        guard(l, m.routes()),
		ReadTimeout:    10 * time.Second,
		WriteTimeout:   30 * time.Second,
		IdleTimeout:    2 * time.Minute,
		MaxHeaderBytes: 64 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	failed := make(chan error, 1)
	polling, stopPolling := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { m.poll(polling) })
	running.Go(func() { failed <- server.Serve(l) })

	var err error
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	// Close the server first, so that viewers never see a cancelled poll, which looks like an outage.
	_ = server.Close() // it only reads, so a request in progress loses nothing
	stopPolling()
	running.Wait()
	return err
}

// guard adds the headers of every response, and refuses foreign hosts.
func guard(l Listener, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		if !l.accepts(r.Host) {
			http.Error(w, "This monitor listens on loopback. Open it as localhost or 127.0.0.1, or start it with --listen.", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// routes serves GET and HEAD. ServeMux answers other methods with 405.
func (m *Monitor) routes() http.Handler {
	layout := template.Must(template.ParseFS(web, "web/page.html"))
	registry := prometheus.NewRegistry()
	registry.MustRegister(m)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer // buffered, so that an error cannot produce a truncated page
		if err := layout.Execute(&body, m.page(r.URL.Query().Get("q"))); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = body.WriteTo(w) // the viewer may have left
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	// The types are fixed, because the system's table may be wrong, and nosniff relies on them.
	for name, mediaType := range map[string]string{"page.css": "text/css", "page.js": "text/javascript", "icon.svg": "image/svg+xml"} {
		mux.HandleFunc("GET /"+name, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType+"; charset=utf-8")
			http.ServeFileFS(w, r, web, "web/"+name)
		})
	}
	return mux
}
