package command

import (
	"os"
)

// Streams are a command's outputs. err is a file because the log's format depends on
// whether it is a terminal.
type Streams struct{ Out, Err *os.File }

// Merged reports whether both outputs go to the same terminal, pipe or file.
func (s Streams) Merged() bool {
	out, _ := s.Out.Stat()
	err, _ := s.Err.Stat()
	return os.SameFile(out, err)
}
