// Package recordings tests kuberelay sessions with other people's programs and at scale: bash and
// zsh in a terminal, the manual's recipe with rsync, and a search beside grep. It needs no cluster.
package recordings
