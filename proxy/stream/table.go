package stream

import (
	"bytes"
	"slices"
)

var (
	columnsMember = []byte(`"columnDefinitions":`)
	noColumns     = []byte(`"columnDefinitions":null`)
	rowsMember    = []byte(`,"rows":`)
)

// maxColumns is how much of an event is searched for a Table's columns.
const maxColumns = 1 << 20

// columns carries a Table's column definitions over to the next event. An API server sends the
// definitions in the first event of its response, and null in all later events. If the client does
// not get that first event, the next event has to carry the definitions, because they differ
// between Kubernetes versions.
type columns struct {
	event       []byte // the first event, until it is complete
	definitions []byte // nil if the client needs none
}

// keep processes the next piece of a response's first event, when the client does not get that
// event.
func (c *columns) keep(p []byte, last bool) {
	if !last || c.event != nil {
		c.event = append(c.event, p[:min(len(p), maxColumns-len(c.event))]...)
		p = c.event
	}
	if !last {
		return
	}
	_, after, _ := bytes.Cut(p, columnsMember)
	definitions, _, found := bytes.Cut(after, rowsMember)
	c.event = nil
	if found && bytes.HasPrefix(definitions, []byte("[")) {
		c.definitions = bytes.Clone(definitions)
	}
}

// insert adds the column definitions to the first piece of a frame, if the client needs them.
func (c *columns) insert(frame []byte) []byte {
	definitions := c.definitions
	if definitions == nil {
		return frame
	}
	c.definitions = nil
	before, after, found := bytes.Cut(frame, noColumns)
	if !found {
		return frame
	}
	return slices.Concat(before, columnsMember, definitions, after)
}
