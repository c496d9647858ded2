package testaid

// Sample returns how many of a test's seeds to run. The race detector is several times slower, so it gets only a
// sample. make suite NAME=threads runs all seeds.
func Sample(seeds uint64) uint64 {
	if RaceDetector {
		return 1 + seeds/8
	}
	return seeds
}
