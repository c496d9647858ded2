module example.com/redlock/zookeeper

go 1.26.0

require (
	example.com/redlock v0.0.0
	github.com/go-zookeeper/zk v1.0.4
	go.uber.org/goleak v1.3.0
)

require golang.org/x/sys v0.51.0 // indirect

replace example.com/redlock => ../
