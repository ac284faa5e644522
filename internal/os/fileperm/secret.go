package fileperm

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Secret checks that a file is safe for a secret. It returns an error that says
// what to do if the file's group or others can read or write it, if it belongs to
// another user, or if it is not a regular file. Symlinks are followed.
//
// The group may read a file in the directory of systemd's credentials (systemd.exec(5),
// LoadCredential=), a mount that only the service sees.
func Secret(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return secret(path, info)
}

// ReadSecret returns the content of a file that [Secret] accepts, and that is not larger
// than limit. Each error names the file.
func ReadSecret(path string, limit bounded.Limit) ([]byte, error) {
	if err := Secret(path); err != nil { // first, because opening a named pipe blocks
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if err := secret(path, info); err != nil { // the file may have been replaced
		return nil, err
	}
	return limit.ReadAll(f, path)
}

func secret(path string, info fs.FileInfo) error {
	if !info.Mode().IsRegular() {
		return refuse(path, "is not a regular file (%s): configure the file that contains the secret", info.Mode().Type())
	}
	if runtime.GOOS == "windows" {
		return nil // On Windows, the mode does not show who has access.
	}
	forbidden := Others(info) & 0o066
	if info.Mode()&0o040 != 0 && inCredentialsDirectory(path) { // serve checks each secret file again and again
		forbidden &^= 0o040
	}
	if mode := info.Mode().Perm(); mode&forbidden != 0 {
		if InPod() {
			return refuse(path, "can be read or written by others (mode %04o): set defaultMode: 0400 for its volume, and fsGroup in the pod's securityContext if its user is not root; "+
				"or run chmod 600 %s", mode, message.ShellWord(path))
		}
		return refuse(path, "can be read or written by others (mode %04o): run chmod 600 %s", mode, message.ShellWord(path))
	}
	return checkOwner(path, info)
}

// inCredentialsDirectory reports whether path leads into $CREDENTIALS_DIRECTORY. A command that
// examines the service from outside lacks that variable, and accepts the directory of any unit.
func inCredentialsDirectory(path string) bool {
	directory := cmp.Or(os.Getenv("CREDENTIALS_DIRECTORY"), "/run/credentials")
	directory, err := filepath.EvalSymlinks(directory)
	if err != nil {
		return false
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return false
	}
	relative, err := filepath.Rel(directory, path)
	return err == nil && relative != ".." && !strings.HasPrefix(relative, ".."+string(filepath.Separator))
}
