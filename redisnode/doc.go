// Package redisnode keeps locks on one Redis or Valkey server. It sends many operations in
// one write, in order, over one connection. An exclusive lock is taken by plain commands.
// All other operations on locks share one script.
//
// Open connects by URL, also through sentinels, and OpenAll to the three slots of a Redis Cluster.
// New, which takes a Conn of your own, is deprecated.
//
// The package speaks the server's protocol (RESP) itself. A lock sends one command to each node and
// waits for one answer. A general client spent more time on that than the server did, because its
// goroutines handed each request on. Here a caller that finds the connection idle writes at once,
// and commands that come together leave in one write. A server that reads nothing holds no caller
// up. The library also needs no Redis client as a dependency.
//
// The server must let its user run the commands that docs/operations.md lists, on the keys and the
// channels of the namespace. If one of them is denied, the node does not vote. Some can be
// missing: SCAN serves lists alone, and EVALSHA and SCRIPT LOAD save bandwidth.
package redisnode
