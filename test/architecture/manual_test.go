package architecture

import (
	"io/fs"
	"os"
	"strings"
	"testing"
)

// The manual has to stay short enough to be read. To make room, remove what is said twice, or move
// rules that only a maintainer needs into their package's documentation. Do not compress sentences.
func TestTheManualStaysShort(t *testing.T) {
	for _, part := range []struct {
		patterns []string
		limit    int
	}{
		{[]string{"*.md", "docs/*.md"}, 53_000},
		{[]string{"docs/failover.md"}, 2_200},
	} {
		words := 0
		for _, pattern := range part.patterns {
			pages, err := fs.Glob(os.DirFS(root), pattern)
			if err != nil || len(pages) == 0 {
				t.Fatalf("no page matches %s: %v", pattern, err)
			}
			for _, page := range pages {
				words += len(strings.Fields(readPage(t, page)))
			}
		}
		if words > part.limit {
			t.Errorf("%s: %d words, want at most %d", strings.Join(part.patterns, " and "), words, part.limit)
		}
	}
}
