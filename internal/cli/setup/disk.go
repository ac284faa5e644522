package setup

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// absent returns an error if one of the files exists.
func absent(paths ...string) error {
	for _, path := range paths {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s exists, and init replaces no file: move it away, or choose another directory with --dir", path)
		}
	}
	return nil
}

// disk creates files and directories, and can remove them again. After an error it does nothing.
type disk struct {
	owner   *Owner
	created []string
	err     error
}

// directory creates a directory and those above it. One that exists stays as it is.
func (d *disk) directory(path string, mode fs.FileMode, owned bool) {
	if _, err := os.Stat(path); err == nil || d.err != nil {
		return
	}
	d.directory(filepath.Dir(path), 0o755, false)
	d.create(path, mode, owned, func() error { return os.Mkdir(path, mode) })
}

func (d *disk) secret(path string, content []byte) { d.file(path, content, 0o600, true) }

func (d *disk) public(path string, content []byte) { d.file(path, content, 0o644, false) }

func (d *disk) file(path string, content []byte, mode fs.FileMode, owned bool) {
	var f *os.File
	d.create(path, mode, owned, func() (err error) {
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		return err
	})
	if f != nil {
		_, err := f.Write(content)
		d.err = errors.Join(d.err, err, f.Sync(), f.Close())
	}
}

// create makes a path, with a mode whatever the umask is.
func (d *disk) create(path string, mode fs.FileMode, owned bool, do func() error) {
	if d.err != nil {
		return
	}
	if err := do(); err != nil {
		d.err = fmt.Errorf("%w: run this as root, or choose another directory with --dir", err)
		return
	}
	d.created = append(d.created, path)
	if d.err = os.Chmod(path, mode); d.err == nil && owned && d.owner != nil {
		d.err = os.Lchown(path, d.owner.UID, d.owner.GID)
	}
}

func (d *disk) undo() (err error) {
	for _, path := range slices.Backward(d.created) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// selfSigned returns a certificate for this machine's loopback address, and its key.
func selfSigned() (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kuberelay"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private); err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), err
}
