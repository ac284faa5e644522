// Package nextstart finds the files that the next start would reject. A running daemon keeps their last valid
// content, so nothing else shows them. It judges each file with the function that a start uses.
package nextstart

import (
	"slices"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
)

// Checker checks the files of the configuration in force. The zero value is ready for use.
type Checker struct {
	config      *config.Configuration // the one that the next three fields were made for
	files       *fileList
	credentials []*credential
	shared      map[string]bool

	rejected atomic.Pointer[map[string]rejection] // by the credential's name
}

// rejection is what a start would do about a credential whose files are unusable.
type rejection struct {
	err           error
	preventsStart bool
}

// Check checks the credentials of cfg, and returns the checks of its files for a [filestate.Keeper]. file is the
// path of the configuration file, or "". Only one goroutine may call Check and the returned checks.
func (c *Checker) Check(cfg *config.Configuration, file string) []filestate.Kept {
	if c.config != cfg {
		c.credentials = credentialsOf(cfg)
		c.files = filesOf(cfg, file, c.credentials)
		c.shared = credscope.Shared(cfg)
		c.config = cfg
	}
	var unusable []*credential
	for _, credential := range c.credentials {
		credential.err = credential.check()
		if credential.err != nil && wasLoaded(cfg) {
			unusable = append(unusable, credential)
		}
	}
	tooMany := credscope.TooMany(len(unusable), cfg)
	rejected := make(map[string]rejection, len(unusable))
	for _, credential := range unusable {
		rejected[credential.Name] = rejection{credential.err, tooMany || c.shared[credential.Name]}
	}
	c.rejected.Store(&rejected)
	return c.files.all
}

// Describe returns the credentials' status with the results of the last Check. It does not modify all, and never blocks.
func (c *Checker) Describe(all []admin.CredentialStatus) []admin.CredentialStatus {
	rejected := c.rejected.Load()
	if rejected == nil {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		if r, found := (*rejected)[all[i].Name]; found {
			all[i].FileError = r.err.Error()
			all[i].PreventsStart = r.preventsStart
		}
	}
	return all
}

// wasLoaded reports whether a start runs the checks of [config.Load]. It does not if flags or a Go program have
// made the configuration.
func wasLoaded(cfg *config.Configuration) bool { return cfg.FileHash != "" }
