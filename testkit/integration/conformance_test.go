package integration

import (
	"fmt"
	"os"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/backend/backendtest"
	"example.com/redlock/quorum"
	"example.com/redlock/redisnode"
	"example.com/redlock/testkit/redisserver"
)

// TestConformance judges the backend by the public suite, over the server on PATH, the
// newest Redis and the newest Valkey. `make test` installs the last two where it can, and
// says if not. Package quorum has other numbers of nodes.
func TestConformance(t *testing.T) {
	t.Parallel()
	for n, program := range map[int]string{3: "", 2: "newest-redis", 5: "newest-valkey"} {
		t.Run(fmt.Sprint(n, program), func(t *testing.T) {
			t.Parallel()
			if program != "" {
				program = newest(t, program)
			}
			var urls []string
			for range n {
				urls = append(urls, redisserver.StartWith(t, redisserver.Options{Program: program}).URL())
			}
			backendtest.Run(t, backendtest.Harness{Open: func(t *testing.T) backend.Backend { return dial(t, urls) }})
		})
	}
}

// newest returns the path of a server that scripts/install-servers.sh has installed.
func newest(t *testing.T, folder string) string {
	t.Helper()
	program := "../../bin/servers/" + folder + "/bin/redis-server"
	if _, err := os.Stat(program); err != nil {
		t.Skip(err)
	}
	return program
}

// dial returns a backend over servers, and declares them if they are new.
func dial(t *testing.T, urls []string) backend.Backend {
	t.Helper()
	nodes := make([]quorum.Node, len(urls))
	for i, url := range urls {
		n, err := redisnode.Open(url, nil)
		if err != nil {
			t.Fatal(err)
		}
		nodes[i] = n
	}
	b, err := quorum.New(nodes, &quorum.Config{Logger: quiet, NodeTimeout: generous})
	if err != nil {
		t.Fatal(err)
	}
	b.Init(t.Context(), backend.InitOptions{})
	return b
}
