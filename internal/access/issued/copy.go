package issued

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Export returns the record in dir for another host's [Import]. Of a client's expired certificates, it has only the
// newest, which shows that the client's certificates are on record. The result is never nil, and the error is as for [Read].
// host is this host's name, which the receiver needs for the certificates that were issued here.
func Export(dir, host string) ([]json.RawMessage, error) {
	all, err := Read(dir)
	exported := []json.RawMessage{}
	for i, c := range all {
		newest := i == len(all)-1 || all[i+1].Client != c.Client
		if newest || time.Now().Before(c.ExpiresAt) {
			if by := c.stored.IssuedBy; by != (operator.Identity{}) && by.Host == "" {
				c.stored.IssuedBy = by.At(host)
			}
			text, _ := json.Marshal(c.stored) // it was parsed
			exported = append(exported, text)
		}
	}
	return exported, err
}

// Import adds another host's certificates to the record in dir. It deletes none, because this host may know
// certificates that the other does not.
func Import(dir string, exported []json.RawMessage) error {
	if err := makeDirectory(dir); err != nil {
		return err
	}
	if err := markAsCopy(dir); err != nil {
		return err
	}
	var unreadable error
	for _, text := range exported {
		c, err := parse("a certificate in the bundle", text)
		if err != nil {
			unreadable = err
			continue
		}
		if _, err := read(filepath.Join(dir, Directory, c.fileName())); err == nil {
			continue
		}
		if err := c.write(dir); err != nil {
			return errors.Join(unreadable, err)
		}
	}
	return unreadable
}

func markAsCopy(dir string) error {
	path := filepath.Join(dir, Directory, authority.CopyMarker)
	now := []byte(time.Now().UTC().Format("2006-01-02 15:04 MST") + "\n")
	if old, err := os.Stat(path); err == nil {
		return fileperm.Rewrite(path, now, old)
	}
	return fileperm.Write(path, now, 0o644)
}

// CopyWarning returns a warning if the record in dir came from another host, which may have issued further
// certificates since; otherwise "".
func CopyWarning(dir string) string {
	text, err := bounded.ReadFile(filepath.Join(dir, Directory, authority.CopyMarker))
	if err != nil {
		return ""
	}
	return fmt.Sprintf("this host's record of certificates is a copy of %.40s, and lacks any that another host has issued since",
		message.OneLine(string(text)))
}
