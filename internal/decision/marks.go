package decision

import (
	"bytes"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Marks are files that say that the state file has held a revocation. They tell a lost state file from one that was
// never needed.
type Marks struct {
	Paths []string
	// Installation is a line of text. A mark with another one is left from an earlier installation.
	Installation string
}

// content is stored data: a mark with other content does not count.
func (m Marks) content() []byte {
	return []byte("kuberelay has saved revocations on this host, and warns if its state file is missing.\n" + m.Installation + "\n")
}

func (m Marks) isAt(path string) bool { return bytes.Equal(filestate.Content(path), m.content()) }

// Exist reports whether any of the marks exists.
func (m Marks) Exist() bool { return slices.ContainsFunc(m.Paths, m.isAt) }

// leave writes the missing marks, if the state has a revocation.
func (m Marks) leave(state *State) {
	for _, path := range m.Paths {
		if len(state.Revoked) > 0 && !m.isAt(path) {
			_ = fileperm.WriteSecret(path, m.content()) // a revocation must not depend on that, and the next write tries again
		}
	}
}

// LeaveMarks makes the store write the marks whenever its file has a revocation, beginning now.
func (s *Store) LeaveMarks(m Marks) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.marks = m
	m.leave(&s.file.state)
}
