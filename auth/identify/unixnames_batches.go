package identify

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// maxBatch is the most names that one program is asked for.
	maxBatch = 64
	// batchTimeout limits all batches of a refresh. It is not a part of lookupTimeout: a batch that is
	// canceled has no result, and its names need as much time as if there had been no batch.
	batchTimeout = 2 * time.Second
)

// findInBatches returns the accounts of those names that batches find within batchTimeout. It says
// nothing about the other names, each of which needs its own lookup.
func (c *nameCache) findInBatches(ctx context.Context, names []string) map[string]account {
	if c.findBatch == nil {
		return nil
	}
	// A name that was missing last time would probably make its batch incomplete. This also keeps
	// batches from delaying a request that waits for [Users.retry].
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.get(name).failed() })
	if len(names) <= maxParallelLookups {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	// A program looks up its names one after another, so the batches use all parallel lookups.
	size := min(maxBatch, (len(names)+maxParallelLookups-1)/maxParallelLookups)
	batches := slices.Collect(slices.Chunk(names, size))
	results := make([]map[string]account, len(batches))
	inParallel(len(batches), func(i int) { results[i] = c.findBatch(ctx, batches[i]) })
	found := make(map[string]account, len(names))
	for _, result := range results {
		maps.Copy(found, result)
	}
	return found
}

// inParallel calls look for 0 to n-1, at most maxParallelLookups at a time, and waits for all calls.
func inParallel(n int, look func(i int)) {
	slots := make(chan struct{}, maxParallelLookups)
	var work sync.WaitGroup
	for i := range n {
		userLookupGuard.GoIn(&work, func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			look(i)
		})
	}
	work.Wait()
}
