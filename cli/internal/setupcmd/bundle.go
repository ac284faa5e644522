package setupcmd

import (
	"fmt"
	"os"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// receiveBundle reads a whole bundle from a file or, for "-", from standard input. A pipe may never deliver
// it, so call this before taking a lock or catching signals.
func receiveBundle(name string) (_ []byte, err error) {
	f := os.Stdin
	if name != "-" {
		if f, err = os.Open(name); err != nil {
			return nil, fmt.Errorf("cannot read the bundle: %w", err)
		}
		defer f.Close()
	}
	text, err := bounded.File.ReadAll(f, f.Name())
	if err != nil {
		return nil, fmt.Errorf("cannot read the bundle: %w", err)
	}
	return text, nil
}
