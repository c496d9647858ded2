// Package resp reads and writes RESP2, the wire format of Redis, and knows nothing about locks.
// [AppendCommand] writes a command and [Read] reads a reply of any shape, which [Strings] and [Pairs]
// can convert. A [Reader] reads replies of a known shape without allocating.
package resp
