package postgres

import (
	"context"

	"example.com/redlock/backend"
)

// subscriptionSQL names a subscription that includes a table of the namespace, from columns that every user may read.
// A disabled subscription counts too, because the publisher may still grant locks.
const subscriptionSQL = `SELECT to_json(coalesce(min(quote_ident(subname)), ''))
FROM pg_subscription_rel JOIN pg_subscription AS s ON s.oid = srsubid JOIN pg_class AS c ON c.oid = srrelid
WHERE relnamespace = to_regnamespace('@')`

// checkSubscriptions warns if the server is a logical replica of the locks, and names the subscription. It also works
// before Init, when the SQL function check_independent is missing.
func (s *store) checkSubscriptions(ctx context.Context) backend.Finding {
	const check = "subscriptions"
	var subscription string
	if err := s.queryJSON(ctx, subscriptionSQL, &subscription); err != nil {
		text := "subscriptions could not be checked: " + err.Error()
		if sqlState(err) == insufficientPrivilege { // a warning would never end on a server that hides these catalogs
			return backend.Finding{Check: check, Severity: backend.SeverityHint, Text: text}
		}
		return warningFinding(check, text, "run doctor again")
	}
	if subscription == "" {
		return okFinding(check, "no subscription copies the locks from another server")
	}
	return warningFinding(check,
		"the subscription "+subscription+" copies the locks from another server, so this server grants none",
		"take locks only on that server until it is read-only and you have dropped the subscription: see postgres/README.md#moving-to-another-server")
}
