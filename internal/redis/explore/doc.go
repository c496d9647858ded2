// Package explore runs the client that ships (client.Machine) on every order of messages in small
// configurations: up to three nodes (internal/redis/nodemodel), and up to four callers that each take one name
// once. It has no rule of its own for a client or a node. It checks that
//
//   - no caller holds the name together with a writer, and none wins a kept name;
//   - a token is above those of all earlier writers, and a writer's above all earlier ones;
//   - a lease that an operator has broken ends within its TTL;
//   - without a fault, no caller passes a rival that waited in the queue when it came;
//   - every order has an end, and every caller is served within the time that the configuration allows;
//   - no key of the name is left at the end, unless a process has died.
//
// Messages take no time, and those of one connection keep their order. The clock moves only when
// nothing else can happen, or by the fault Delay. So a configuration that allows no time shows that no caller
// waits for a free name, without any timer.
//
// A Config says which orders it leaves out. A process writes as soon as it has something to write.
// Quarantines and clocks that move are left to the simulator.
//
//	config.go   the bounds, and the state
//	move.go     what can happen next
//	process.go  the host around a client; mirror.go copies and compares clients
//	server.go   the nodes
//	judge.go    what must never be
//	search.go   the search; trace.go tells how it came to a violation
package explore
