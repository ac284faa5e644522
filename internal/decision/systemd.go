package decision

import (
	"os"
	"path/filepath"
	"strings"
)

// SystemdStateFile returns the path of the state file in systemd's StateDirectory=, or "" if there is none.
func SystemdStateFile() string {
	directory, _, _ := strings.Cut(os.Getenv("STATE_DIRECTORY"), ":")
	if directory == "" {
		return ""
	}
	return filepath.Join(directory, "state.json")
}
