package configdiff

import (
	"crypto/sha256"
	"maps"
	"os"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Files are digests of the keys, certificates and credentials that a configuration names, by path.
type Files map[string][sha256.Size]byte

// ReadFiles reads the files of a configuration. It leaves out those that cannot be read.
func ReadFiles(c *config.Configuration) Files {
	relay := c.Gossip.Relay
	paths := append([]string{relay.CertFile, relay.KeyFile, relay.CAFile, c.Webhook.URLFile}, c.Gossip.SecretKeyFiles...)
	for i := range c.Listeners {
		if t := c.Listeners[i].TLS; t != nil {
			paths = append(paths, t.CertFile, t.KeyFile, t.ClientCAFile, t.ClientCRLFile)
		}
	}
	for i := range c.Clusters {
		paths = append(paths, c.Clusters[i].Kubeconfig.Path)
	}
	for i := range c.Credentials {
		paths = append(paths, c.Credentials[i].Files()...)
		if pair := c.Credentials[i].ClientCertificate; pair != nil {
			paths = append(paths, pair.CertFile)
		}
	}
	paths = append(paths, IssuerCAFiles(c)...)
	slices.Sort(paths)
	files := Files{}
	for _, path := range slices.Compact(paths) {
		if content, ok := readRegular(path); ok {
			files[path] = sha256.Sum256(content)
		}
	}
	return files
}

// readRegular reads a file, unless it is a pipe or the like, which would block.
func readRegular(path string) (content []byte, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	content, err := bounded.ReadFile(path)
	return content, err == nil
}

// IssuerCAFiles returns the caFile of each OpenID Connect issuer that a client has, sorted and
// without duplicates.
func IssuerCAFiles(c *config.Configuration) (paths []string) {
	for i := range c.Clients {
		for _, m := range c.Clients[i].Match {
			if m.OIDC == nil {
				continue
			}
			if path := m.OIDC.Settings(c.Issuers).CAFile; path != "" {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// AllIssuerCAFiles returns the CA files of all issuers, including those that no client has.
func AllIssuerCAFiles(c *config.Configuration) []string {
	paths := IssuerCAFiles(c)
	for i := range c.Issuers {
		if path := c.Issuers[i].CAFile; path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Since describes the files whose content has changed since old was read.
func (f Files) Since(old Files) (changes []string) {
	for _, path := range slices.Sorted(maps.Keys(f)) {
		if before, known := old[path]; known && before != f[path] {
			changes = append(changes, "file "+path+" has new content")
		}
	}
	return shorten(changes, "files")
}
