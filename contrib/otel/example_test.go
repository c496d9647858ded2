package redlockotel_test

import (
	"context"
	"log"
	"net/http"

	"go.opentelemetry.io/otel"

	"example.com/redlock"
	redlockotel "example.com/redlock/contrib/otel"
)

// Each request's span gets two children, "redlock.wait" and "redlock.hold".
func Example() {
	ctx := context.Background()
	lk, err := redlock.Open(ctx, []string{"redis://host:6379"}, &redlock.Options{Observer: redlockotel.Observer(nil)})
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(ctx)

	http.HandleFunc("POST /orders/{id}/charge", func(w http.ResponseWriter, r *http.Request) {
		ctx, span := otel.Tracer("shop").Start(r.Context(), r.Pattern) // or use a middleware such as otelhttp
		defer span.End()
		err := lk.Do(ctx, "order/"+r.PathValue("id"), nil, func(ctx context.Context, l *redlock.Lease) error {
			return nil // charge the order
		})
		if err != nil {
			http.Error(w, "failed: check the order before you retry", http.StatusInternalServerError)
		}
	})
}
