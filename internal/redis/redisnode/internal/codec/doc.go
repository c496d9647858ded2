// Package codec translates between the lock protocol and Redis commands, and contains the Lua
// scripts. An [Encoder] writes the lock operations of a call, and a [Decoder] reads their replies.
// Most other requests, such as reading a queue, are each a [Query] that pairs a script with the
// decoding of its reply.
//
// The package does not open connections or retry. It reports what the server has refused, and
// package redisnode decides what to send next.
package codec
