// Package recordings tests kuberelay sessions with other people's programs and at scale: bash and
// zsh in a terminal, the manual's recipe with rsync, and a search beside grep. It needs no cluster.
//
// KUBERELAY_SEED chooses other edits of the typed commands. To measure a search beside grep -r:
//
//	KUBERELAY_SEARCH_MB=1000 go test -tags=slow -v -run=TestSearchAtScale ./test/recordings
package recordings
