// Package gates tests the gates that need servers on real ones: PostgreSQL, MariaDB or MySQL, SQLite
// and Redis. It also tests all gates with a holder whose process was stopped. It runs on Linux.
package gates
