module example.com/redlock/contrib/gocron

go 1.26.0

require (
	example.com/redlock v0.0.0
	github.com/go-co-op/gocron/v2 v2.16.1
	github.com/google/uuid v1.6.0
	github.com/robfig/cron/v3 v3.0.1
	go.uber.org/goleak v1.3.0
)

require (
	github.com/jonboulle/clockwork v0.5.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)

replace example.com/redlock => ../../
