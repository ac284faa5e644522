package observe

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

const (
	// maxList is the size of a list once it is quoted in an event. It is below the 4 KiB after which package audit
	// cuts an annotation, which would leave invalid JSON.
	maxList = 4000
	// maxItem is how many characters of an item are kept, so that one long item does not hide the others.
	maxItem = 1000
	cutMark = "[cut]"
)

// jsonList returns a JSON array of strings, for an annotation. A long item ends in [cut], and a long list in the item [cut].
func jsonList(items []string) string {
	list := []byte{'['}
	size := 0
	for i, item := range items {
		if i > 0 {
			list = append(list, ',')
		}
		if start := fmt.Sprintf("%.*s", maxItem, item); start != item {
			item = start + cutMark
		}
		quoted, _ := jsontext.AppendQuote(nil, item) // it replaces invalid UTF-8
		quoted = terminal.EscapeJSON(nil, quoted)
		size += len(quoted) + bytes.Count(quoted, []byte{'"'}) + bytes.Count(quoted, []byte{'\\'}) + len(",")
		if size > maxList {
			list = append(list, `"`+cutMark+`"`...)
			break
		}
		list = append(list, quoted...)
	}
	return string(append(list, ']'))
}
