// Package postgres stores locks in PostgreSQL. Each lease is a row that expires by the database's clock,
// once the next taker's clocks agree.
// Locks do not depend on session state, so they also work through PgBouncer in transaction mode.
//
// [Open], [New] and [NewDB] return a [redlock.Locker]. Create its tables with Locker.Init, or with the SQL
// that [Schema] returns. [Transact] checks a lease and runs your writes in one transaction.
//
// See postgres/README.md for setup, guarantees and limits. The sections below add detail.
//
// # Stored data
//
// Each namespace is a schema called locks_<namespace>, with two tables and the functions that use them. The table counters
// has at most 1024 token counters, and a few rows that identify the server, without which new locks pause. The table leases
// has a row for each holder, waiter and minimum hold, and one that says where the search for ended rows continues. A client
// that gives up during an outage may leave a row in the state "dropped", which blocks no client and expires after a minute.
//
// The state of a lease or hold ends with a trace of its holder's clocks. A Locker checks the next 500 rows on its first
// try, and again after 256 tries or 5 s, or every minute if it only renews. It deletes those that have ended by the
// server's clock and by its own, and continues in the background while it finds many. For an hour after its own clock
// has jumped ahead, it deletes only rows that ended more than a day ago.
//
// # Requests
//
// Acquiring, renewing, releasing and setting a minimum hold each take one round trip, which a Locker shares
// among up to 256 requests. A lock that another client is changing may need a second shared round trip. A
// lock that is blocked or fails does not delay the renewal of other locks, unless the pool passed to [New] is full.
// List, Break and Resume are not batched, and run two at a time.
//
// Each connection uses up to 48 advisory locks in the server's lock table. Renewals use none. A waiter
// with eight or more others ahead also renews its place without one, so a long queue does not delay a
// hand-over.
//
// A waiter's reported position is exact up to 100. Beyond that it may be too high, because it includes
// waiters that have left. The order of the queue is not affected.
//
// # Connections
//
// A Locker from Open uses up to four connections, or pool_max_conns if that is lower, and leaves one of
// them free for renewals. The listen parameter adds one connection. Idle connections close after 10 s, or
// after pool_max_conn_idle_time, but one stays open while the Locker holds or waits for a lock. See also
// Crowded servers.
//
// A Locker logs in on one connection at a time, apart from the replacement of an old connection and the
// check described under Network trouble. It retries a failed login within 0.3 s, or after about 1 s if the
// server is full. Meanwhile, requests share the existing connections.
//
// If logins keep failing, or their connections break or are read-only, the time between two logins grows to a tenth
// of the outage, up to 3 s. A request that has no connection, including Ping, meanwhile gets the last error at once.
// Renewals do not wait for that time, and neither do reads on a read-only server.
//
// A Locker from Open replaces a connection that it still uses after about an hour, or pool_max_conn_lifetime,
// except for the connection of the listen parameter. The old connection stays in use until the new one has
// logged in, so the Locker briefly has an extra connection. If that login fails, for example because the password
// has expired or the server is full, the Locker tries again at intervals that grow from a second to a minute.
//
// Two more limits protect the server. They apply only if the user may read pg_stat_activity, and that
// view only shows the activity of the user's own role.
//
//   - An abandoned request counts as a connection for as long as the server is working on it. The Locker
//     uses one extra connection to find that out.
//   - Once three Redlock sessions have waited a second for a synchronous standby, clients that connect stop
//     writing. Inspect and List still work, but Break does not. The sessions end when the standby returns.
//
// # Crowded servers
//
// A server is crowded if Redlock uses more than a quarter of the connections that other clients leave under
// max_connections, less the reserved ones, or under the limit of the role or database. Other clients are
// ignored while Redlock has at most six sessions. A Locker counts the sessions in pg_stat_activity at each
// login, and once a minute while it is in use. It then saves the connections that it opens itself, unless they
// go through a pooler. The closer Redlock is to three quarters, the more it saves:
//
//   - Idle connections close sooner, after 5 s at half and after 1 s at three quarters. pool_min_conns still
//     applies, and so does a pool_max_conn_idle_time other than 10 s.
//   - A command, or a Locker whose only caller is waiting, keeps its connection only for a short wait: 10 s
//     just above a quarter, 5 s at half and none at three quarters, less 0.1 s for each waiter ahead. After
//     that it logs in for each try, every 25 ms to 3 s, and at least once a second if it is first in the queue.
//     The first waiter of a semaphore also logs in once a second to renew its place.
//   - A request other than a renewal waits up to 0.5 s longer for a busy connection before the Locker
//     opens another.
//
// Holders, Lockers in constant use and tries in progress can still fill the server, so use a pooler if you
// have many Lockers.
//
// # Several hosts
//
// A Locker checks that the hosts of its URL have the same system identifier, and that only one of them
// accepts writes. The user must be allowed to call pg_postmaster_start_time(), which is the default. An
// unresponsive host delays the first connection by half a second. If its late answer, or a later login,
// reveals an independent server or a second primary, the Locker stops granting locks.
//
// If the primary stops responding, one renewal fails and the next goes to the promoted standby. While a
// login waits for an unresponsive host, the Locker retries the other hosts every 250 ms. Unless it holds a lease, it
// adds a tenth of the outage to that interval, up to 3 s.
//
// # Network trouble
//
// With Open, an unresponsive address of a host name delays the first connection by 250 ms. The TLS handshake
// and the login must finish within connect_timeout, which is 3 s by default. New and NewDB use
// your pool's dialer and resolver.
//
// If a connection is silent for 300 ms after a request, the Locker briefly opens another connection and
// looks for the request in pg_stat_activity. If the request never arrived, the Locker replaces its
// connections, so acquiring the lock takes about half a second, or under a second on your own pool. If the
// request is only slow, the delay before the next check doubles, up to 4.8 s. The check never interrupts a
// connection that your application is using.
//
// The check is skipped if the user cannot see its own activity, or if Redlock already uses 40% of the
// connections that other clients leave; New and NewDB describe how they differ. When the check is skipped, or
// outlasts the request's timeout, a dead connection delays a lock by 3 s or more. With NewDB, that can also
// end a lease with a short TTL.
//
// If a request is unanswered after a second and its caller has given up, the Locker also replaces its
// connections, but only once it has a new one, because a full server would not give them back. It keeps them
// if the answer comes first, and closes the silent connection if neither has happened after a minute. If a
// connection breaks, a Locker that holds or waits for a lock replaces the others only if it can log in.
//
// A waiter that has received no notification for 4 s sends a test notification, and listens on a new
// connection if the test does not arrive. Waiters also poll every 1.5 s.
//
// # Differences from psql
//
//   - Parameters that only tune the connection are ignored. PGGSSENCMODE=require, sslcrl, PGSSLCRL and a
//     ~/.postgresql/root.crl that psql would use cause ErrBadOption. If you can do without them, unset the
//     variable for this program, or give it another home directory.
//   - Without a root certificate, sslmode=verify-ca uses the system's CAs and acts like verify-full.
//   - pgx searches .pgpass only for the URL's first host, and uses that password for all hosts. It looks
//     every socket up as localhost.
//
// # Client certificates
//
// As with psql, a certificate may come from sslcert, PGSSLCERT, a service file or ~/.postgresql
// (%APPDATA%\postgresql on Windows). If the server rejects it as expired, the Locker reports an outage and
// keeps trying, although your own pool may show only a reset connection. A server can do that even if it
// requires no certificate, so remove a forgotten one, or set sslcertmode=disable. With the default sslmode, or
// if Options.TLS has only a CA, a login that fails with the certificate is tried again over TLS without it.
//
// With sslnegotiation=direct, a proxy that terminates TLS must accept the ALPN protocol "postgresql".
//
// # Prisma's URL parameters
//
//   - connection_limit, max_connection_lifetime and max_idle_connection_lifetime set the pool's limits,
//     unless the URL also has pgx's corresponding pool_ parameters.
//   - connect_timeout, application_name, options, host, sslmode and channel_binding work as in pgx. A
//     timeout of 0 means the default.
//   - schema, pgbouncer, statement_cache_size, pool_timeout, socket_timeout and single_use_connections are
//     ignored.
//   - sslaccept=strict means sslmode=verify-full, unless sslmode is disable.
//   - sslcert without sslkey names the server's CA file, relative to the working directory. The host name
//     is verified too, unless sslmode is require or verify-ca. With sslaccept=accept_invalid_certs, the CA
//     is used only if sslmode is verify-ca or verify-full.
//   - sslidentity is refused. Convert the file with "openssl pkcs12 -nodes", and set sslcert, sslkey and
//     sslrootcert instead.
package postgres

// Notes for contributors
//
// The rules of the lock are SQL functions in schema.sql. Package driver does the waiting, the retries and
// the renewal. The code here gets each request to the server: a claim adds an operation to a batch, and
// the batch goes through a route, which borrows a connection from a pool.
//
//	The API
//	  postgres.go      Open, New and NewDB
//	  transact.go      Transact and Do; transact_sql.go has them for database/sql
//	  internal/commit  how they and pgxgate commit
//	  schema.go        Schema, and the name of a namespace's schema
//	The lock
//	  store.go         the driver.Store
//	  claim.go         the driver.Claim: Try, Renew and Drop; how often a waiter polls
//	  batch.go         many operations in one round trip; batches of renewals
//	  change.go        batches of tries, drops and keeps, which lock their names
//	  tidy.go          when ended rows are deleted
//	  heartbeat.go     batches for the waiters far back in a queue, which lock no name
//	  listener.go      notifications, which wake waiters
//	  database.go      the text of statements; requests outside a batch
//	  clocks.go        the statements that pass the client's clocks, for traces
//	  errors.go        which errors of the server are final
//	Connections
//	  open.go          which pools each kind of Locker has
//	  poolset.go       the pools of one store, and their shared state
//	  pool.go          when connections are opened, lent and closed
//	  demand.go        the counts of callers, waiters and holders, which the pools follow
//	  rest.go          the time between two logins in a lasting outage
//	  route.go         one request on a borrowed connection; fullpool.go, if the caller's pool has none
//	  admission.go     the limit on requests that pile up on the server
//	  crowd.go         how soon a crowded server gets its connections back
//	  source.go        dialling, and borrowing from a pgx pool; sqldb.go borrows from a *sql.DB
//	  hosts.go         the search for the one primary among several hosts
//	  connect2.go      the hosts and logins of pgxpool.New2 and stdlib.OpenDB2
//	  login.go         the choice among the addresses of one host
//	  attempts.go      the cause of a failed login, among its attempts with TLS and without
//	  password.go      the rule against plain passwords without TLS
//	  authenticator.go the use of Options.Authenticator
//	  overdue.go       the check whether a silent connection is dead; lender.go checks borrowed ones
//	  suspicion.go     overdue connections, which stay until there is a new one
//	  aging.go         old connections, which also stay until there is a new one
//	  wire.go          the simple query protocol
//	  tasks.go         the goroutines that Close waits for
//	  url.go           from a URL to pgx's configuration, with dsn.go for the syntax and prisma.go for Prisma's
//	  libpq.go         the parameters of libpq that pgx does not know
//	  settings.go      where pgx finds a setting; badsetting.go names the one that pgx has rejected
//	  tls.go           Options.TLS and client certificates; verification.go keeps the password from a less verified listen URL
//	Administration
//	  admin.go         Inspect, List and Break
//	  pins.go          leases that an open transaction keeps
//	  fitness.go       Nodes and Init
//	  pause.go         the pause of new tables and after a failover
//	  upgrade.go       the upgrade of an earlier revision by the first lock
//	  ping.go          the cheaper check behind Locker.Ping
//	  revision.go      the comparison of the installed functions with schema.sql
//	  doctor.go        Doctor, with snapshots.go for old snapshots and grants.go for missing permissions
//	  subscriptions.go Doctor's check for a logical replica
