package authority

import (
	"os"
	"path/filepath"
	"slices"
)

// RecordDirectory is beside the CA's files, and has a file for each certificate issued to a user.
const RecordDirectory = "certificates"

// HasRecord reports whether the CA in a directory has recorded any user certificates.
func HasRecord(dir string) bool {
	entries, _ := os.ReadDir(filepath.Join(dir, RecordDirectory)) // kuberelay doctor reports a record that cannot be read
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".json" })
}
