package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
)

// ReissueOptions say whose client credential is replaced.
type ReissueOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	Name   string
	// Auth is the kind of the new credential; "": the only kind that the user has.
	Auth Auth
	// TokenSHA256 is the hash of the new token. It is unused if the new credential is a certificate.
	TokenSHA256 string
	// IssueAndRevoke issues the new credential and revokes the earlier ones. It is called after all checks, while the
	// configuration still has the earlier tokens. If it fails, no file is changed. It returns the cluster in which
	// the new kubeconfig starts.
	IssueAndRevoke func(*ReissuedUser) (start string, _ error)
}

// ReissuedUser says whose credential was replaced.
type ReissuedUser struct {
	// Config is the absolute path of the configuration file, and Configuration its new content.
	Config        string
	Configuration *config.Configuration
	// Client is the user's client as it was before.
	Client *config.Client
	Auth   Auth
	// Edited is true if the configuration has changed, because the user had tokens.
	Edited   bool
	Warnings []string
}

// ReissueUser deletes the hashes of a user's tokens, and adds that of a new token, if the user gets one.
// After an error, the configuration is as it was.
func ReissueUser(ctx context.Context, o ReissueOptions) (*ReissuedUser, error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return nil, err
	}
	defer e.finish()
	if err := e.Siblings.CheckNotCopy("revoke credentials that the running kuberelay accepts"); err != nil {
		return nil, err
	}
	if err := CheckCAKey(e.ConfigPath, e.Old); err != nil {
		return nil, err
	}
	client, err := e.userToRevoke(o.Name)
	if err != nil {
		return nil, err
	}
	r := &ReissuedUser{Config: e.ConfigPath, Configuration: e.Old, Client: &e.Old.Clients[client]}
	if r.Auth, err = chooseAuth(r.Client, o.Auth); err != nil {
		return nil, err
	}
	var files []filechange.Replacement
	r.Edited = slices.ContainsFunc(r.Client.Match, isToken)
	if r.Edited {
		if err := e.replaceTokens(client, r.Auth, o.TokenSHA256); err != nil {
			return nil, err
		}
		files = make([]filechange.Replacement, 1)
		if files[0], r.Configuration, err = e.result(); err != nil {
			return nil, err
		}
	}
	var start string
	err = e.Change.ReplaceAfter(files, func() (err error) {
		start, err = o.IssueAndRevoke(r)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, e.Change.Undo())
	}
	r.Warnings = e.recordStart(r.Client.Name, start)
	return r, nil
}

// chooseAuth returns the kind of credential to issue. It never gives a client a kind that it lacks.
func chooseAuth(c *config.Client, wanted Auth) (Auth, error) {
	switch has := authsOf(c); {
	case len(has) == 0:
		return "", fmt.Errorf("%s has neither a certificate nor a token in its match, so there is nothing to reissue: "+
			"to lock the user out, use kuberelay revoke", c.Name)
	case wanted == "" && len(has) > 1:
		return "", fmt.Errorf("%s has both a certificate and a token, and both will be revoked: choose the new one with --auth", c.Name)
	case wanted != "" && !slices.Contains(has, wanted):
		return "", fmt.Errorf("%s has a %s, and no %s: leave out --auth", c.Name, has[0], wanted)
	case wanted == "":
		return has[0], nil
	}
	return wanted, nil
}

// replaceTokens leaves a client no token or, for [AuthToken], one that expires when the last of its tokens did.
func (e *configEdit) replaceTokens(client int, auth Auth, hash string) error {
	matches := e.Old.Clients[client].Match
	entry := e.Root.Field("clients").Item(client)
	if auth != AuthToken {
		entry.RemoveItems("match", func(i int) bool { return isToken(matches[i]) })
		return nil
	}
	last := slices.IndexFunc(matches, isToken)
	for i, m := range matches {
		if isToken(m) && outlasts(m, matches[last]) {
			last = i
		}
	}
	if expires := matches[last].Expires; !expires.IsZero() && !expires.After(time.Now()) {
		return fmt.Errorf("the token of %s %s, and a new one would keep that date: first change or delete its expires in %s",
			e.Old.Clients[client].Name, describeExpiry(expires), e.ConfigPath)
	}
	entry.Field("match").Item(last).Field("tokenSHA256").SetText(hash)
	entry.RemoveItems("match", func(i int) bool { return i != last && isToken(matches[i]) })
	return nil
}

// outlasts reports whether one token expires later than another.
func outlasts(m, other identify.Match) bool {
	if other.Expires.IsZero() {
		return false
	}
	return m.Expires.IsZero() || m.Expires.After(other.Expires)
}
