package accessrecord

import (
	"bytes"
	"fmt"
	"time"
	"unicode/utf8"
	"uuid"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/status/observe"
)

const (
	// maxPart bounds the items of one event. The whole line then stays below the 16 KiB at which Docker and
	// containerd split lines.
	maxPart = 12 << 10
	// maxFragment bounds the text of a fragment, which quoting may double.
	maxFragment = maxPart/2 - 64
)

// The scopes of a record.
const (
	scopeAll       = "all"
	scopeDecisions = "decisions" // only the revocations and temporary grants
)

// record is the content of the events that describe one state.
type record struct {
	scope   string
	cause   Cause
	at      time.Time
	by      operator.Identity
	skipped int
	items   []item
}

// write writes one event after the other, so that the events of requests get in between.
func (r *record) write(log *audit.Log) error {
	const header = `{"kind":"AccessRecord","apiVersion":"kuberelay/v1alpha1",` +
		`"id":%q,"part":%d,"parts":%d,"scope":%q,"cause":%q,"skipped":%d,"items":[`
	id := uuid.New().String()
	parts := split(r.items)
	var object []byte
	for i, part := range parts {
		object = fmt.Appendf(object[:0], header, id, i+1, len(parts), r.scope, r.cause, r.skipped)
		for j, item := range part {
			if j > 0 {
				object = append(object, ',')
			}
			object = append(object, item...)
		}
		object = append(object, "]}"...)
		e := observe.EventBy(r.by, "access", r.at)
		e.RequestObject = object
		if err := log.Write(e); err != nil {
			return err
		}
	}
	return nil
}

// split distributes items over events. It returns at least one part.
func split(items []item) [][]item {
	parts := [][]item{nil}
	size := 0
	add := func(it item) {
		if size+len(it) > maxPart {
			parts = append(parts, nil)
			size = 0
		}
		last := len(parts) - 1
		parts[last] = append(parts[last], it)
		size += len(it) + len(",")
	}
	for _, it := range items {
		if len(it) <= maxPart {
			add(it)
			continue
		}
		for _, fragment := range fragments(it) {
			add(fragment)
		}
	}
	return parts
}

// fragments returns items whose texts add up to an item that fits into no event, followed by a newline.
func fragments(whole item) (all []item) {
	type fragment struct {
		Text string `yaml:"text"`
	}
	e := newEncoder()
	rest := append(bytes.Clone(whole), '\n')
	for len(rest) > 0 {
		n := min(len(rest), maxFragment)
		for n < len(rest) && !utf8.RuneStart(rest[n]) {
			n--
		}
		all = append(all, e.item("fragment", fragment{string(rest[:n])}))
		rest = rest[n:]
	}
	return all
}
