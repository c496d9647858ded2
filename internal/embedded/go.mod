module example.com/redlock/internal/embedded

go 1.26.0

require (
	example.com/redlock v0.0.0
	github.com/alicebob/miniredis/v2 v2.41.0
	github.com/redis/rueidis v1.0.80
	go.uber.org/goleak v1.3.0
)

require (
	github.com/yuin/gopher-lua v1.1.2 // indirect
	golang.org/x/sys v0.51.0 // indirect
)

replace example.com/redlock => ../../
