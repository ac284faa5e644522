package subprocess

import (
	"path/filepath"
	"strings"
)

// Name returns the name by which a program is known on every system: that of its file, without
// the suffix .exe. Such a file's name is not case-sensitive, so it is returned in lower case.
func Name(path string) string {
	file := filepath.Base(path)
	if name, found := strings.CutSuffix(strings.ToLower(file), ".exe"); found {
		return name
	}
	return file
}
