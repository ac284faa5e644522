package upstreams

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// discoveryCache keeps the discovered servers in a file, one IP:port a line, so that the next process
// finds the cluster while the kubeconfig's server is down. The file is only a hint: each
// address has to prove itself as after a discovery.
type discoveryCache struct {
	directory  string // "": nothing is kept
	kubeconfig *auth.Kubeconfig
	log        *zap.Logger
}

// maxCacheBytes is how many bytes of such a file are read.
const maxCacheBytes = 4 << 10

// file is that of the cluster to which the kubeconfig leads now; "" if there is
// no directory for it.
func (m discoveryCache) file() string {
	if m.directory == "" {
		return ""
	}
	origin := sha256.Sum256([]byte(m.kubeconfig.Endpoint().Origin))
	return filepath.Join(m.directory, fmt.Sprintf("servers-%x", origin[:8]))
}

// load returns the servers that were last discovered.
func (m discoveryCache) load() (addresses []string) {
	path := m.file()
	if path == "" {
		return nil
	}
	text, err := readStart(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("cannot read which API servers were discovered earlier; discovering them again", zap.Error(err))
	}
	for line := range strings.Lines(string(text)) {
		if a, err := netip.ParseAddrPort(strings.TrimSpace(line)); err == nil && strings.HasSuffix(line, "\n") {
			addresses = append(addresses, a.String())
		}
	}
	return addresses
}

func readStart(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxCacheBytes))
}

// save saves the discovered servers.
func (m discoveryCache) save(addresses []string) {
	path := m.file()
	if path == "" {
		return
	}
	err := os.MkdirAll(m.directory, 0o700)
	if err == nil {
		err = fileperm.WriteSecret(path, []byte(strings.Join(addresses, "\n")+"\n"))
	}
	if err != nil {
		m.log.Warn("cannot save the discovered API servers: a start while the kubeconfig's server is down will not find them", zap.Error(err))
	}
}
