//go:build !race

package testaid

// RaceDetector reports whether the tests were built with the race detector.
const RaceDetector = false
