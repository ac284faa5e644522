//go:build !race

package setup

// longTakeoverSeeds is the number of random installations in the long form.
const longTakeoverSeeds = 60
