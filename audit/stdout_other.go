//go:build !unix

package audit

import (
	"io"
	"os"
)

func standardOutput() (io.WriteCloser, error) { return keptOpen{os.Stdout}, nil }

// keptOpen ignores Close, because standard output must outlive a log that a reload replaces.
type keptOpen struct{ io.Writer }

func (keptOpen) Close() error { return nil }
