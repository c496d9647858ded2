// Command redlock runs commands under a distributed lock on Redis, PostgreSQL, etcd or ZooKeeper.
// Its manual is docs/command.md.
package main

// Notes for contributors
//
// Each subcommand is a file cmd_NAME.go, and is listed in app.go. They share these files:
//
//	app.go            one run of the program, and the root command
//	args.go           the arguments, and errors of the command line
//	usage.go          the layout of --help
//	locker.go         opens the nodes for a subcommand
//	flags.go          the flags of the subcommands that acquire a lock
//	periods.go        the flags of run for a periodic job, and what it says when it skips
//	doctor_text.go    what doctor prints for people
//	handles.go        the handles of acquire, extend and release
//	status_json.go    the JSON of status and list
//
// With the build tag manpage, manpage.go writes the manual pages instead.
//
// The packages in internal do the rest, and know nothing of this one:
//
//	config      settings from flags, the environment and a file
//	crontab     the expression of --schedule
//	job         runs a command under a lock
//	acquire     takes that lock, and says what it waits for
//	supervise   runs a command only as long as its lease lasts
//	ui          standard error, and the wording of errors
//	advice      what to do about an error
//	environ     the variables that tell a command of its lease
//	exit        exit codes
//	hold        the end of a lease, and --min-hold
//	inspect     interprets the state of locks and nodes
//	localnodes  the servers of up and --demo
//	monitor     the page and the metrics of monitor
//	proctest    helpers for tests of processes
//	relogin     new credentials from the file, after a refused login
//	signals     the signals that end a process
//	store       addresses of nodes, and their passwords
