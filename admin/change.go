package admin

import (
	"time"
)

// Change describes a reload that changed something. The zero value means that no reload has.
type Change struct {
	At      time.Time `json:"at"`
	Changed []string  `json:"changed"` // one line each
}

// Reloaded is the result of a reload.
type Reloaded struct {
	Changed []string `json:"changed"` // one line each
	// Last is the latest reload that changed something, which may be this one.
	Last Change `json:"last,omitzero"`
}
