//go:build !race

package cli

// floodDivisor scales down the limit of watches in TestNoisyNeighbour.
const floodDivisor = 1
