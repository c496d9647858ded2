package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// canLockSQL returns true if the user has the functions and the rights that a lock needs. The DELETE changes nothing,
// but fails like a lock on a blocked table or a standby. Only that failure makes the route replace a connection
// to a former primary. The statement ends in a WHERE clause, so that Ping can add a condition.
var canLockSQL = sync.OnceValue(func() string {
	required := slices.DeleteFunc(slices.Sorted(maps.Keys(bodies())), func(name string) bool { return !isRequired(name) })
	return fmt.Sprintf(shortTimeoutSQL+"DELETE FROM @.leases WHERE false; "+
		"SELECT to_json(@.facts() ->> 'lacks' IS NULL AND count(DISTINCT proname) = %d) FROM pg_proc "+
		"WHERE proname = ANY ('{%s}') AND pronamespace = to_regnamespace('@') AND has_function_privilege(oid, 'EXECUTE')",
		len(required), strings.Join(required, ","))
})

// Ping calls Nodes only to explain a problem, because that downloads the source of every function.
func (s *store) Ping(ctx context.Context) error {
	var healthy bool
	err := s.upgradingOnDemand(ctx, func() error {
		return s.queryJSON(ctx, beforePausedSQL+canLockSQL()+" AND "+invocation("paused", s.ttl)+" IS NULL", &healthy)
	})
	if healthy || err != nil {
		return err
	}
	return s.Nodes(ctx)[0].Err
}
