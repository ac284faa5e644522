//go:build !unix

package fileperm

import "os"

func mayCreateIn(dir string) error {
	_, err := os.Stat(dir) // The mode says nothing on this system.
	return err
}
