package hostbundle

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// A bundle is stored data: every later release must open each version. It is one PEM block, whose
// headers are the version and the SHA-256 of the content, and whose content is JSON. The checksum
// detects damage; it is no signature.
const (
	pemType       = "KUBERELAY HOST BUNDLE"
	formatVersion = 1
)

// Bundle is everything that a new host needs.
type Bundle struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Peers   []Peer `json:"peers"`

	// The directories that the configuration names. Only the first is required.
	ConfigDirectory string `json:"configDirectory"`
	RunDirectory    string `json:"runDirectory,omitempty"`
	LogDirectory    string `json:"logDirectory,omitempty"`
	StateDirectory  string `json:"stateDirectory,omitempty"`

	// Config is the configuration file, and HostFile the name of the host file beside it.
	Config   File   `json:"config"`
	HostFile string `json:"hostFile"`
	// Files are the other files of the configuration's directory.
	Files []File `json:"files"`
	// Needs are the paths of files that the operator must provide.
	Needs []string `json:"needs,omitempty"`

	// A bundle may lack any of the following fields.

	// Servers has each cluster's files for the state directory, by name: see [discovery.ExportCache].
	Servers []map[string][]byte `json:"servers,omitempty"`
	// Certificates is the record of the users' certificates: see [issued.Export].
	Certificates []json.RawMessage `json:"certificates,omitzero"`
	// Sender is the state of the host that wrote the bundle.
	Sender *history.State `json:"sender,omitempty"`
	// Force tells the receiver not to compare that with its own.
	Force bool `json:"force,omitempty"`

	// A host of v0.15.0 neither writes nor reads the following ones.

	// Versions are those that the sender has had of the files and of the hosts.
	Versions *history.Versions `json:"versions,omitempty"`
	// Damaged are the names of the files that the sender has left out.
	Damaged []string `json:"damaged,omitempty"`
	// Report tells the receiver that the sender reads its output, and explains what it keeps.
	Report bool `json:"report,omitempty"`
	// Author is the administrator who has sent the bundle, for the receiver's audit log.
	Author operator.Identity `json:"author,omitzero"`
}

// Peer is another host of the installation.
type Peer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// File is a file of the configuration's directory.
type File struct {
	Name    string `json:"name"` // relative to the configuration's directory
	Secret  bool   `json:"secret,omitempty"`
	Content []byte `json:"content"`
}

// Encode returns the text that [Read] reads.
func (b *Bundle) Encode() ([]byte, error) {
	content, err := json.Marshal(b)
	headers := map[string]string{"Version": strconv.Itoa(formatVersion), "SHA256": checksum(content)}
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Headers: headers, Bytes: content}), err
}

func checksum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// ErrDamaged means that a text begins like a bundle, but fails its checks.
var ErrDamaged = errors.New("the bundle is incomplete or was altered: copy it again, or write a new one with kuberelay hosts add --replace")

// Read reads and checks a bundle. No error quotes its content.
func Read(r io.Reader) (*Bundle, error) {
	text, err := bounded.File.ReadAll(r, "the bundle")
	if err != nil {
		return nil, fmt.Errorf("cannot read the bundle: %w", err)
	}
	const begin = "-----BEGIN " + pemType + "-----"
	text = bytes.TrimSpace(text)
	if !bytes.HasPrefix(text, []byte(begin)) {
		return nil, errors.New("this is not a bundle, or its beginning is missing: " +
			"name the file that kuberelay hosts add has written, or pass a kubeconfig with renew --kubeconfig")
	}
	block, rest := pem.Decode(text)
	if block == nil || len(rest) > 0 || bytes.Count(text, []byte("-----BEGIN ")) > 1 {
		return nil, ErrDamaged
	}
	version, err := strconv.Atoi(block.Headers["Version"])
	if version > formatVersion {
		return nil, fmt.Errorf("the bundle has format version %d, and this kuberelay reads up to version %d: install the release of the host that wrote it",
			version, formatVersion)
	}
	b := new(Bundle)
	intact := err == nil && version >= 1 && block.Headers["SHA256"] == checksum(block.Bytes)
	if !intact || json.Unmarshal(block.Bytes, b) != nil || !b.confined() {
		return nil, ErrDamaged
	}
	return b, nil
}

// confined reports whether all of the bundle's files are inside their directories.
func (b *Bundle) confined() bool {
	for _, files := range b.Servers {
		for name := range files {
			if !filepath.IsLocal(name) {
				return false
			}
		}
	}
	for name := range b.Versions.Clone().Files {
		if !filepath.IsLocal(name) {
			return false
		}
	}
	outside := func(f File) bool { return !filepath.IsLocal(f.Name) }
	relative := func(dir string) bool { return dir != "" && !filepath.IsAbs(dir) }
	return filepath.IsAbs(b.ConfigDirectory) && filepath.IsLocal(b.HostFile) && !outside(b.Config) &&
		!slices.ContainsFunc(b.Files, outside) &&
		!slices.ContainsFunc([]string{b.RunDirectory, b.LogDirectory, b.StateDirectory}, relative)
}

// Host returns the content of the new host's host file.
func (b *Bundle) Host() *config.Host {
	h := &config.Host{Name: b.Name, Address: b.Address}
	for _, p := range b.Peers {
		h.Peers = append(h.Peers, config.HostPeer(p))
	}
	return h
}

// NameOf returns a file's name in the bundle, and false if the file is outside the configuration's directory.
func (b *Bundle) NameOf(path string) (string, bool) {
	name, err := filepath.Rel(b.ConfigDirectory, path)
	return name, err == nil && filepath.IsLocal(name)
}

// Has reports whether the bundle contains a file, or lists it for the operator to provide.
func (b *Bundle) Has(path string) bool {
	name, _ := b.NameOf(path)
	return slices.Contains(b.Needs, path) || slices.ContainsFunc(b.Files, func(f File) bool { return f.Name == name })
}

// ForeignNeeds returns the paths that the operator must provide, apart from those of damaged files.
func (b *Bundle) ForeignNeeds() []string {
	return slices.DeleteFunc(slices.Clone(b.Needs), b.LeavesOut)
}

// LeavesOut reports whether the bundle lacks a file because of damage.
func (b *Bundle) LeavesOut(path string) bool {
	name, _ := b.NameOf(path)
	return slices.Contains(b.Damaged, name)
}
