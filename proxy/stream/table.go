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

// columns are those of a Table, on their way to the client. An API server describes them in
// the first event of its answer, and writes null in all others. If the client does not get
// that event, the next one has to have the columns: they differ between Kubernetes versions.
type columns struct {
	event       []byte // the first one, until it is whole
	definitions []byte // nil: the client needs none
}

// keep takes the next piece of an answer's first event, which the client does not get.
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
	if c.event = nil; found && bytes.HasPrefix(definitions, []byte("[")) {
		c.definitions = bytes.Clone(definitions)
	}
}

// insert returns the beginning of a frame with the columns, if the client needs them.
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
