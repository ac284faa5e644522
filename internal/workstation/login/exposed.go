package login

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// salvaged is what is left of a login whose file [file.read] refuses. Others may have read its refresh token, so
// that must be revoked. Nothing else may be done with it.
type salvaged struct {
	entry        // zero if the file cannot be read, or is damaged
	trusted bool // nobody else could write the file
}

func (f *file) salvage() salvaged {
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() { // opening a named pipe blocks
		return salvaged{}
	}
	opened, err := os.Open(f.path)
	if err != nil {
		return salvaged{}
	}
	defer opened.Close()
	raw, err := bounded.File.ReadAll(opened, f.path)
	if err != nil {
		return salvaged{}
	}
	var found salvaged
	if err := json.NewDecoder(bytes.NewReader(raw)).Decode(&found.entry); err != nil {
		return salvaged{}
	}
	info, err := opened.Stat()
	found.trusted = err == nil && fileperm.Opened(f.path, info) == nil
	return found
}

// revokeSalvaged returns nil only if the refresh token of the login is certainly invalid. It asks no other issuer
// than the caller's, and gives that one no token of another issuer.
func (l *Login) revokeSalvaged(ctx context.Context, found salvaged) error {
	if found.Issuer != l.Issuer {
		return errors.New("its file was damaged: end your session there")
	}
	if found.RefreshToken != "" {
		if err := l.revoke(ctx, found.entry); err != nil {
			return fmt.Errorf("its file was not private, and the issuer has not revoked the token: %w", err)
		}
	}
	if !found.trusted {
		return errors.New("others could write its file, and replace the token: end your session there")
	}
	return nil
}

// revokeIfExposed revokes the refresh token in a file that is not private, before a new login overwrites it.
func (l *Login) revokeIfExposed(ctx context.Context, f *file) {
	if !errors.As(fileperm.Secret(f.path), new(*fileperm.Error)) {
		return
	}
	if err := l.revokeSalvaged(ctx, f.salvage()); err != nil {
		fmt.Fprintf(l.Terminal, "warning: %s may still accept the refresh token of your previous login: %v\n", l.Issuer, err)
	}
}
