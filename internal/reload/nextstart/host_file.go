package nextstart

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// checkConfigPermissions checks the permissions of the configuration file or the host file, and of its directories.
func checkConfigPermissions(path string) error {
	if err := fileperm.ReadablePublic(path); err != nil {
		return err
	}
	return fileperm.Kept(path)
}

// checkHostFile checks the host file, and the configuration that results from its values. No reload does that,
// because only a change of the configuration file begins one.
func checkHostFile(running *config.Configuration, file string) error {
	host, err := config.ReadHost(running.Host.Path, running.Host.Path)
	if err != nil || sameValues(host, running.Host) {
		return err
	}
	text, inForce := textInForce(running, file)
	if !inForce {
		return nil // the reload of that change reads both files
	}
	next, err := config.Parse(text, file)
	if err != nil {
		return err
	}
	known := problemsOf(running) // the host file is not their cause
	return slices.DeleteFunc(problemsOf(next), func(p *strictyaml.Problem) bool {
		return slices.ContainsFunc(known, func(other *strictyaml.Problem) bool { return other.Path == p.Path })
	}).OrNil()
}

func sameValues(a, b *config.Host) bool {
	return a.Name == b.Name && a.Address == b.Address && a.NodeName == b.NodeName &&
		slices.Equal(a.Peers, b.Peers) && slices.Equal(a.Directories, b.Directories)
}

// textInForce returns the content of the configuration file, and whether running was loaded from that content.
func textInForce(running *config.Configuration, file string) ([]byte, bool) {
	if !isSafe(file) {
		return nil, false
	}
	text, err := strictyaml.ReadFile(file)
	sum := sha256.Sum256(text)
	return text, err == nil && hex.EncodeToString(sum[:]) == running.FileHash
}
