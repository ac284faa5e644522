package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// isCredentialsToken reports whether a file is the tokenFile of a configured credential.
func isCredentialsToken(cfg *config.Configuration, path string) bool {
	return slices.ContainsFunc(cfg.Credentials, func(c auth.CredentialConfig) bool { return c.TokenFile == path })
}

// tokenFile is a token that the configuration names.
type tokenFile struct {
	path    string // as the configuration has it
	source  string // the file to replace: path, or the one that systemd loads it from; "" if that is unknown
	content []byte // nil if the file is missing
}

// readTokenFile reads a token at its source, which is newer than systemd's copy until the service restarts.
func (r *renewal) readTokenFile(ctx context.Context, path string) (tokenFile, error) {
	t := tokenFile{path: path, source: path}
	if isFromSystemd(path) {
		t.source = systemdCredentialAt(path).source(ctx, r.dir)
	}
	var err error
	t.content, err = bounded.ReadFile(t.name())
	if errors.Is(err, bounded.ErrTooLarge) {
		return t, err
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return t, fmt.Errorf("%w: run this as root", err)
	}
	return t, nil
}

// name returns how messages refer to the token.
func (t tokenFile) name() string {
	if t.source == "" {
		return t.path
	}
	return t.source
}

func (t tokenFile) claims() claims { return claimsOf(string(t.content)) }

// restartCommand returns the command that makes kuberelay use a new token; "" if it needs none.
func (t tokenFile) restartCommand() string {
	if !isFromSystemd(t.path) {
		return ""
	}
	return "systemctl restart " + systemdCredentialAt(t.path).unit
}
