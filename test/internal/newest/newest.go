// Package newest keeps current versions of these libraries in the workspace, so that the modules of
// contrib are tested with them. Those modules require the oldest versions that work, and
// `make suite NAME=oldest` tests those. Without an import, go mod tidy would drop a requirement
// from test/go.mod.
package newest

import (
	_ "github.com/go-co-op/gocron/v2"                  // for contrib/gocron
	_ "github.com/prometheus/client_golang/prometheus" // for contrib/prometheus
	_ "github.com/redis/go-redis/v9"                   // for contrib/goredis
	_ "go.opentelemetry.io/otel"                       // for contrib/otel
)
