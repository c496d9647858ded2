module example.com/redlock/contrib/otel

go 1.26.0

require (
	example.com/redlock v0.0.0
	go.opentelemetry.io/otel v1.0.0
	go.opentelemetry.io/otel/trace v1.0.0
)

require golang.org/x/sys v0.51.0 // indirect

replace example.com/redlock => ../../
