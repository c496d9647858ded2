//go:build race || fewseeds

package sim

// raceFactor divides the number of seeds: the race detector takes its time,
// and finds nothing in runs of one goroutine. make test and make flaky ask for as few with the tag.
const raceFactor = 40
