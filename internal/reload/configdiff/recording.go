package configdiff

import (
	"fmt"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// earlierRecordings says what a reload does to the recordings that exist.
func earlierRecordings(before, after *config.Configuration) (sentences []string) {
	old := before.Recording
	next := after.Recording
	say := func(format string, args ...any) {
		sentences = append(sentences, "earlier recordings "+fmt.Sprintf(format, args...))
	}
	if old.Directory == "" {
		return nil
	}
	if next.Directory == "" || filepath.Clean(old.Directory) != filepath.Clean(next.Directory) {
		say("stay in %s, and are no longer listed or removed", old.Directory)
		return sentences
	}
	if next.MaxAge > 0 && (old.MaxAge == 0 || next.MaxAge < old.MaxAge) {
		say("may be removed at once: maxAge is lowered to %s", message.Duration(next.MaxAge))
	}
	_, had := old.Limits()
	if _, total := next.Limits(); total < had {
		say("may be removed at once: maxTotalBytes is lowered to %d", total)
	}
	return sentences
}
