//go:build !unix

package audit

import (
	"io"
	"os"
)

func standardOutput() (io.WriteCloser, error) { return keptOpen{os.Stdout}, nil }

// keptOpen outlives the log, which a reload may replace.
type keptOpen struct{ io.Writer }

func (keptOpen) Close() error { return nil }
