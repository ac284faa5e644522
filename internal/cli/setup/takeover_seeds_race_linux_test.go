//go:build race

package setup

// With the race detector a seed takes seconds, and its commands run one after the other.
const longTakeoverSeeds = 6
