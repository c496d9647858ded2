//go:build race

package testaid

const raceDetector = true
