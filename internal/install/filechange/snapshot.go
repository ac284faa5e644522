package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// snapshot has the content of files when a command began. The lock excludes only other commands, and not
// an editor or a configuration management tool. The zero value has no files.
type snapshot struct {
	source  string // the file that the command's decisions rest on, even if it is not replaced
	content map[string][]byte
}

// newSnapshot takes the text that was read from source, and reads the other files.
func newSnapshot(source string, text []byte, others ...string) snapshot {
	s := snapshot{source: source, content: map[string][]byte{}}
	for _, path := range others {
		s.content[path] = contentOf(path)
	}
	s.content[source] = text
	return s
}

// contentOf returns nil unless path is a readable regular file.
func contentOf(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := bounded.ReadFile(path)
	return text
}

// check returns an error if the source has changed, or one of the files that are about to be replaced.
func (s snapshot) check(files []replacement) error {
	for _, f := range append([]replacement{{path: s.source}}, files...) {
		if before, known := s.content[f.path]; known && !bytes.Equal(before, contentOf(f.path)) {
			return fmt.Errorf("%s was changed while this command ran, so the command's own edits are rolled back: run it again", f.path)
		}
	}
	return nil
}

// replaceableFiles returns the files that a command may replace, besides the configuration file in dir.
func replaceableFiles(dir string, cfg *config.Configuration) []string {
	paths := sharedFiles(cfg)
	for _, name := range []string{clientKubeconfig, portsFile, authority.CertFile, authority.KeyFile} {
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, c := range hostCertificates(cfg) {
		paths = append(paths, c.certFile, c.keyFile)
	}
	return paths
}
