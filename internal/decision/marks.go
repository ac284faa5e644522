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

// LeaveMarks makes the store write the marks if its file has a revocation: now, and in the next [Store.Keep] after
// each write.
func (s *Store) LeaveMarks(m Marks) {
	s.writing.Lock()
	s.marks = m
	s.file.marked = false
	s.writing.Unlock()
	s.leaveMarks()
}

// leaveMarks writes the missing marks. It holds no lock meanwhile, because a mark may be on another disk, which must
// not delay a revocation if it hangs.
func (s *Store) leaveMarks() {
	s.writing.Lock()
	m, due := s.marks, !s.file.marked && len(s.file.state.Revoked) > 0
	s.file.marked = true
	s.writing.Unlock()
	for _, path := range m.Paths {
		if due && !m.isAt(path) {
			_ = fileperm.WriteSecret(path, m.content()) // it is tried again after the next write
		}
	}
}
