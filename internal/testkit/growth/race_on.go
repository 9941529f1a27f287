//go:build race

package growth

// typicalRank is that of the cheapest round. With the race detector, a sync.Pool drops a quarter of its items at
// random, so about half of the rounds can allocate a buffer.
const typicalRank = 0
