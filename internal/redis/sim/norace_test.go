//go:build !race && !fewseeds

package sim

const raceFactor = 1
