package admin

import (
	"slices"
	"strings"
	"time"
)

// Change describes a reload that changed something. The zero value means that no reload has.
type Change struct {
	At      time.Time `json:"at"`
	Changed []string  `json:"changed"` // one line each
	// AddsClient is nil in a process of v0.15.0: see [Reloaded.AddsClient].
	AddsClient *bool `json:"addsClient,omitempty"`
}

// Reloaded is the result of a reload.
type Reloaded struct {
	Changed []string `json:"changed"` // one line each
	// Last is the latest reload that changed something, which may be this one.
	Last Change `json:"last,omitzero"`
}

// AddsClient reports whether the latest reload that changed something has added a client.
func (r Reloaded) AddsClient() bool {
	if r.Last.AddsClient != nil {
		return *r.Last.AddsClient
	}
	// A process of v0.15.0 says so only in a line.
	return slices.ContainsFunc(slices.Concat(r.Changed, r.Last.Changed), func(line string) bool {
		return strings.HasPrefix(line, "client ") && strings.HasSuffix(line, " added")
	})
}
