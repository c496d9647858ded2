module example.com/redlock/contrib/cron

go 1.26.0

require (
	example.com/redlock v0.0.0
	github.com/robfig/cron/v3 v3.0.1
	go.uber.org/goleak v1.3.0
)

require golang.org/x/sys v0.51.0 // indirect

replace example.com/redlock => ../../
