package load

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// requests is how many requests of a lock the server at url has had since it started. A request
// is a script, or plain commands that begin with SET. The server's statistics also count a SET
// within a script.
func requests(ctx context.Context, url string) (int64, error) {
	o, err := redis.ParseURL(url)
	if err != nil {
		return 0, err
	}
	c := redis.NewClient(o)
	defer c.Close()
	stats, err := c.Info(ctx, "commandstats").Result()
	if err != nil {
		return 0, fmt.Errorf("statistics of a node: %w", err)
	}
	var sum int64
	for _, command := range []string{"set", "eval", "evalsha"} {
		if _, calls, found := strings.Cut(stats, "cmdstat_"+command+":calls="); found {
			calls, _, _ = strings.Cut(calls, ",")
			n, err := strconv.ParseInt(calls, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("statistics of a node: %w", err)
			}
			sum += n
		}
	}
	return sum, nil
}
