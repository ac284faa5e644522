package admin

import (
	"slices"
	"time"
)

// maxShells bounds the status document.
const maxShells = 1000

// ShellStatus is a running exec or attach session on a shared listener. Reading it is not audited, so
// it includes neither the command line nor any content.
type ShellStatus struct {
	ID        string    `json:"id"` // its Audit-Id
	Client    string    `json:"client"`
	Person    string    `json:"person,omitempty"`
	Cluster   string    `json:"cluster"`
	Namespace string    `json:"namespace"`
	Pod       string    `json:"pod"`
	Container string    `json:"container,omitempty"`
	Since     time.Time `json:"since,omitzero"`
	Recorded  bool      `json:"recorded"`
}

// RecordingStatus says whether exec sessions can be recorded.
type RecordingStatus struct {
	Directory string `json:"directory"`
	Bytes     int64  `json:"bytes"`              // the size of all recordings
	MaxBytes  int64  `json:"maxBytes,omitempty"` // absent if there is no limit
	FreeBytes int64  `json:"freeBytes"`          // the free space on the file system; negative if it is unknown
	Blocks    bool   `json:"blocks"`             // exec sessions are refused while they cannot be recorded
	Error     string `json:"error,omitempty"`    // why exec sessions cannot be recorded
	Cause     string `json:"cause,omitempty"`    // the kind of error, if it is known: missing, locked, quota or space
}

// tidyShells is the part of tidy that concerns exec sessions.
func (s Status) tidyShells() Status {
	s.ShellsTotal = max(s.ShellsTotal, len(s.Shells))
	s.Shells = slices.Clone(s.Shells[:min(len(s.Shells), maxShells)])
	for i := range s.Shells {
		s.Shells[i].Since = s.Shells[i].Since.UTC()
	}
	return s
}
