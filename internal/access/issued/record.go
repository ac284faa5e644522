// Package issued keeps the record of the certificates that kuberelay has issued to users,
// and finds out which of them still work.
//
// The record is a directory beside the installation's CA, with one file for each certificate, so
// commands that run at the same time need no lock. It contains no key. The daemon reads it only for the audit log,
// to describe a revoked certificate, and after it has lost its state file: deleting a file revokes nothing.
// Bundles copy the record to the other hosts.
package issued

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Directory is the name of the record, in the directory of the configuration file.
const Directory = authority.RecordDirectory

// version is the format version of the files. Every later release must be able to read each version.
const version = 1

// file is the content of one file of the record.
type file struct {
	Version  int       `json:"version"`
	Client   string    `json:"client"`
	IssuedAt time.Time `json:"issuedAt"`
	Chain    string    `json:"chain"` // in PEM: the certificate, and then its CA
	// IssuedBy is optional.
	IssuedBy operator.Identity `json:"issuedBy,omitzero"`
}

// Certificate is a user's certificate that is on record.
type Certificate struct {
	// Name is what kuberelay revoke takes, and what the audit log has as kuberelay/auth-id.
	Name string `json:"name"`
	// Client is the client that the certificate was issued for or, after [Assess], that it now authenticates.
	Client     string    `json:"client"`
	CommonName string    `json:"commonName"`
	IssuedAt   time.Time `json:"issuedAt"`
	ExpiresAt  time.Time `json:"expiresAt"`
	// State and RevokedUntil are set by [Assess]. RevokedUntil is zero unless the revocation is temporary.
	State        State     `json:"state"`
	RevokedUntil time.Time `json:"revokedUntil,omitzero"`

	stored          file
	leaf, authority *x509.Certificate
	person          string // CLIENT/PERSON, if the client is many people
}

// Keep puts a certificate on record. dir is the directory of the configuration file, and chain is
// the certificate and its CA in PEM. The record names the administrator behind this process.
func Keep(dir, client string, chain []byte) (Certificate, error) {
	f := file{Version: version, Client: client, IssuedAt: time.Now().UTC().Truncate(time.Millisecond), Chain: string(chain)}
	f.IssuedBy = operator.Current()
	c, err := f.certificate()
	if err != nil {
		return c, err
	}
	if err = makeDirectory(dir); err == nil {
		err = c.write(dir)
	}
	if err != nil {
		return c, fmt.Errorf("cannot put the certificate on record, so it is not handed out: %w: make %s a directory that this user can write to",
			err, filepath.Join(dir, Directory))
	}
	return c, nil
}

// makeDirectory creates the record's directory in dir, unless it exists.
func makeDirectory(dir string) error {
	const mode = 0o755 // certificates are public, and doctor reads them on behalf of the daemon's user
	path := filepath.Join(dir, Directory)
	switch err := os.Mkdir(path, mode); {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return os.Chmod(path, mode) // whatever the umask is
}

func (c *Certificate) write(dir string) error {
	text, _ := json.MarshalIndent(c.stored, "", "  ") // its time was parsed, or is the present
	return fileperm.Write(filepath.Join(dir, Directory, c.fileName()), append(text, '\n'), 0o644)
}

// Discard undoes [Keep], for a certificate that was never handed out.
func Discard(dir string, c Certificate) error {
	dir = filepath.Join(dir, Directory)
	if err := os.Remove(filepath.Join(dir, c.fileName())); err != nil {
		return err
	}
	_ = os.Remove(dir) // unless it has other records
	return nil
}

func (c *Certificate) fileName() string { return c.leaf.SerialNumber.Text(16) + ".json" }

// Read returns the recorded certificates, sorted by client and then by issue time. dir is the directory of
// the configuration file. If some files are unreadable, it returns their joined errors and the other
// certificates.
func Read(dir string) ([]Certificate, error) {
	dir = filepath.Join(dir, Directory)
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the record of certificates: %w", err)
	}
	var all []Certificate
	var problems []error
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".json" {
			continue
		}
		c, err := read(filepath.Join(dir, entry.Name()))
		if err != nil {
			problems = append(problems, err)
			continue
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b Certificate) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), a.IssuedAt.Compare(b.IssuedAt), cmp.Compare(a.Name, b.Name))
	})
	return all, errors.Join(problems...)
}

// Find returns the certificate with the given name; the zero value if it is not on record.
func Find(dir string, name revocable.Name) Certificate {
	_, id, _ := name.Credential()
	hex, _, _ := strings.Cut(id, "@")
	serial, ok := new(big.Int).SetString(hex, 16)
	if !ok {
		return Certificate{}
	}
	c, err := read(filepath.Join(dir, Directory, serial.Text(16)+".json"))
	if err != nil || !strings.HasPrefix(c.Name, name.String()) {
		return Certificate{}
	}
	return c
}

// IssuedBy returns who has issued the certificate.
func (c *Certificate) IssuedBy() operator.Identity { return c.stored.IssuedBy }

// Chain returns the certificate and its CA.
func (c *Certificate) Chain() (leaf, ca *x509.Certificate) { return c.leaf, c.authority }

// Replaced returns the names of the unexpired certificates for whose common name a later one was issued. That may
// also be the same user's second machine.
func Replaced(all []Certificate, now time.Time) map[string]bool {
	latest := make(map[string]time.Time)
	for _, c := range all {
		if c.IssuedAt.After(latest[c.CommonName]) {
			latest[c.CommonName] = c.IssuedAt
		}
	}
	replaced := make(map[string]bool)
	for _, c := range all {
		if c.IssuedAt.Before(latest[c.CommonName]) && now.Before(c.ExpiresAt) {
			replaced[c.Name] = true
		}
	}
	return replaced
}

func read(path string) (c Certificate, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return c, fmt.Errorf("cannot read the record of a certificate: %w", err)
	}
	return parse(path, text)
}

// parse parses one file of the record, which errors call path.
func parse(path string, text []byte) (c Certificate, err error) {
	var f file
	err = json.Unmarshal(text, &f)
	if f.Version > version {
		return c, fmt.Errorf("%s has format version %d, and this kuberelay reads up to version %d: upgrade kuberelay",
			path, f.Version, version)
	}
	if err == nil {
		c, err = f.certificate()
	}
	if err != nil {
		return c, fmt.Errorf("%s is damaged (%w): restore it from your backup, or delete it; the file's name is the certificate's serial number",
			path, err)
	}
	return c, nil
}

func (f file) certificate() (Certificate, error) {
	chain := pemcert.Parse([]byte(f.Chain))
	if f.Version < 1 || len(chain) != 2 {
		return Certificate{}, errors.New("want a version, a certificate and its CA")
	}
	leaf := chain[0]
	return Certificate{
		Name: identify.NameOfCertificate(leaf, chain[1]), Client: f.Client, CommonName: leaf.Subject.CommonName,
		IssuedAt: f.IssuedAt, ExpiresAt: leaf.NotAfter, stored: f, leaf: leaf, authority: chain[1],
	}, nil
}
