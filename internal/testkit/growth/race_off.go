//go:build !race

package growth

// typicalRank is that of the median, which ignores the growth of a map and the work of other goroutines.
const typicalRank = rounds / 2
