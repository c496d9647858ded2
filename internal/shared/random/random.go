// Package random makes the library's random choices, such as the jitter of a retry.
//
// It reads crypto/rand, from which the library's ids come too. A test can therefore supply all of the library's
// random numbers with testing/cryptotest.SetGlobalRandom, whereas the top-level functions of math/rand/v2 cannot be seeded.
package random

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"math/rand/v2"
)

// generator is safe for concurrent use, because neither it nor its source has any state.
var generator = rand.New(source{})

type source struct{}

func (source) Uint64() uint64 {
	var raw [8]byte
	_, _ = cryptorand.Read(raw[:]) // it never fails
	return binary.LittleEndian.Uint64(raw[:])
}

// N returns a number in [0, n). It panics if n is not positive.
func N[Int ~int | ~int64](n Int) Int { return Int(generator.Int64N(int64(n))) }

// Float64 returns a number in [0, 1).
func Float64() float64 { return generator.Float64() }

// Perm returns the numbers in [0, n) in a random order.
func Perm(n int) []int { return generator.Perm(n) }

// Shuffle puts list in a random order.
func Shuffle[E any](list []E) {
	generator.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
