// Package explore runs the client that ships (client.Client) on every order of messages in small
// worlds: up to three nodes (internal/redis/nodemodel), and up to four callers that each take one name
// once. It has no rule of its own for a client or a node. It checks that
//
//   - nobody holds the name together with a writer, and nobody wins a kept name;
//   - a token is above those of all earlier writers, and a writer's above all earlier ones;
//   - a lease that an operator has broken ends within its TTL;
//   - without a fault, nobody passes a rival that waited in the queue when it came;
//   - every order has an end, and everybody is served within the time that the world allows;
//   - no key of the name is left at the end, unless a process has died.
//
// Messages take no time, and those of one connection keep their order. The clock moves only when
// nothing else can happen, or by the fault Delay. So a world that allows no time shows that nobody
// waits for a free name, without any timer.
//
// A World says which orders it leaves out. A process writes as soon as it has something to write.
// Quarantines and clocks that move are left to the simulator.
//
//	config.go   the bounds, and the state
//	move.go     what can happen next
//	process.go  the host around a client; mirror.go copies and compares clients
//	server.go   the nodes
//	judge.go    what must never be
//	search.go   the search; trace.go tells how it came to a violation
package explore
