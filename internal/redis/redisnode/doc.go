// Package redisnode stores locks on one Redis or Valkey server.
//
// [Open] returns the nodes for a URL: one server, a master behind Sentinel, or three hash slots of a Redis Cluster.
//
// # Permissions
//
// The Redis user needs permission to run the commands listed in docs/operations.md on the keys and
// channels of the namespace. If a required command is denied, the node does not vote. Some are
// optional: for example, SCAN is only needed to list locks, and EVALSHA and SCRIPT LOAD only save
// bandwidth.
//
// # Design
//
// A node sends its operations in order over one connection. It acquires an exclusive lock with
// plain commands, and uses a single script for all other lock operations. On an old server or
// behind a proxy, that script acquires exclusive locks too.
//
// The package implements the Redis protocol (RESP) itself, so the library does not depend on a
// Redis client. Acquiring a lock takes one request to each node, and a general-purpose client spent
// longer passing that request between goroutines than the server spent on it. Here a caller writes
// directly if the connection is idle, and concurrent commands are combined into one write. A server
// that stops reading does not block callers.
//
// Replies are normally read by a goroutine of the connection, which wakes each caller. For a lone caller
// on a nearby server that hand-off costs about a quarter of the throughput. So while calls follow each
// other closely and do not overlap, the goroutine lends them the connection, and each caller reads its
// own reply. This loan ends as soon as calls overlap, or a reply is late or arrives in pieces. The read
// buffer therefore has two possible owners, and every change to the reading of replies must allow for both.
package redisnode

// Notes for contributors
//
// The layers that open no connections are in the internal directory: redisurl parses URLs, resp is
// the wire format, rediserr classifies error replies, and codec turns lock operations into commands
// and Lua scripts. The files here are:
//
//	node.go         the Node; open.go and target.go make one from a URL
//
// Requests:
//
//	call.go         lock operations; script.go and commands.go send scripts and plain commands
//	hello.go        the check of a server, with state.go for the guard, info.go and replid.go for the server's
//	                identity, and probe.go for permissions
//	features.go     what an old or hosted server lacks; proxy.go recognises twemproxy and Envoy
//	listen.go       wake-up messages
//	exam.go         Doctor's checks, with examtls.go for certificates
//	errors.go       errors, with remedy.go, unsupported.go and wrongmode.go for those that give advice
//
// Connections:
//
//	connect.go      opens one, with dial.go and overlap.go for dialling, and login.go and authenticator.go
//	pipe.go         pipelines its requests; loan.go lets a lone caller read its own reply
//	silence.go      detects that it was dropped; stall.go keeps a silent one until a new one works
//	conn.go         reconnects; pinned.go is a view of one connection that never reconnects
//	connset.go      detects several servers behind one address
//	moved.go        follows an address that moves; displaced.go tells a move from a restart
//
// Finding the master:
//
//	route.go        what both kinds of route have in common; breaker.go spares a server that keeps failing
//	sentinel*.go    the master that a majority of the sentinels names
//	cluster*.go     the master of a hash slot; hashslot.go has the slot's tag
