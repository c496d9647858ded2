// Command redlock runs commands under a distributed lock on Redis, PostgreSQL, etcd or ZooKeeper.
// Its manual is docs/command.md.
package main

// Notes for contributors
//
// Each subcommand is a file cmd_NAME.go, and is listed in app.go. They share these files:
//
//	app.go            one run of the program, and the root command
//	args.go           the arguments, and errors of the command line
//	usage.go          the layout of --help; with the build tag manpage, manpage.go writes the manual pages
//	locker.go         opens the nodes for a subcommand
//	flags.go          the flags of the subcommands that acquire a lock
//	periods.go        the flags of run for a periodic job, and what it says when it skips
//	doctor_text.go    what doctor prints for people
//	handles.go        the handles of acquire, extend and release
//	status_json.go    the JSON of status and list
//
// The packages in internal do the rest, and know nothing of this one:
//
//	config, crontab      settings from flags, the environment and a file; the expression of --schedule
//	store, relogin       addresses and passwords of nodes; new credentials after a refused login
//	job, acquire, hold   running a command under a lock; waiting for the lock; releasing it, and --min-hold
//	supervise, environ   running a command only as long as its lease lasts; the variables that it gets
//	ui, advice           standard error and the wording of errors; what to do about an error
//	exit, signals        exit codes; the signals that end a process
//	inspect, monitor     interpreting the state of locks and nodes; the page and the metrics of monitor
//	localnodes           the servers of up and --demo
//
// A test that needs no redlock process belongs beside its code. The others run the real binary on Linux, from the
// NAME_test.go of their subcommand or feature, such as run, list, doctor, slots or tls. The less obvious names are
// commands (acquire, extend, release, break, init, up), store_commands (the other stores), loss (a lost lease),
// keys (Ctrl-C and the like), and manual, recipes, operations and procedures (the examples in the manual).
//
// Call run or start (main_test.go) with a lockName, and compare the result with check (fixture_result_test.go).
// They use shared Redis servers, so a test that harms a server needs startRedis. newStore gives a namespace on any
// store, newPartition a network that can be cut, newForgetful servers that lose their data, and newShell a terminal.
// The files fixture_*_test.go have the larger setups, and internal/proctest has helpers for tests of processes.
