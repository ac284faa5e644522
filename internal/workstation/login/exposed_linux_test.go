package login

import (
	"os"
	"strings"
	"testing"
)

// expose logs in, and changes the login's file and its mode.
func (f *fixture) expose(mode os.FileMode, change func(*entry)) (path string) {
	f.t.Helper()
	f.mustToken()
	saved, err := f.Login.open()
	if err != nil {
		f.t.Fatal(err)
	}
	kept, err := saved.read()
	if err != nil {
		f.t.Fatal(err)
	}
	change(&kept)
	if err := saved.write(kept); err != nil {
		f.t.Fatal(err)
	}
	chmod(f.t, saved.path, mode)
	f.fails("can be read or written by others")
	return saved.path
}

func TestTheRefreshTokenOfAnExposedLoginIsRevoked(t *testing.T) {
	same := func(*entry) {}
	for name, c := range map[string]struct {
		mode         os.FileMode
		change       func(*entry)
		cannotRevoke bool
		revocations  int
		doubt        string
	}{
		"others could read the file":    {0o644, same, false, 1, ""},
		"it has no refresh token":       {0o644, func(e *entry) { e.RefreshToken = "" }, false, 0, ""},
		"others could write it":         {0o666, same, false, 1, "others could write"},
		"they may have taken the token": {0o666, func(e *entry) { e.RefreshToken = "" }, false, 0, "others could write"},
		"it names another issuer":       {0o666, func(e *entry) { e.Issuer += "/other" }, false, 0, "damaged"},
		"the issuer cannot revoke":      {0o644, same, true, 0, "cannot revoke"},
	} {
		start := func(t *testing.T) (*fixture, string) {
			f := newFixture(t)
			if c.cannotRevoke {
				f.issuer.Document = func(d map[string]any) { delete(d, "revocation_endpoint") }
			}
			return f, f.expose(c.mode, c.change)
		}
		t.Run(name+", at a logout", func(t *testing.T) {
			f, path := start(t)
			ended, err := f.End(t.Context())
			if !ended || (err == nil) != (c.doubt == "") || err != nil && !strings.Contains(err.Error(), c.doubt) {
				t.Errorf("%t, %v, want the doubt %q", ended, err, c.doubt)
			}
			if _, err := os.Stat(path); err == nil {
				t.Error("the file is left")
			}
			f.called("/revoke", c.revocations)
			f.silent(err)
		})
		t.Run(name+", at a new login", func(t *testing.T) {
			f, _ := start(t)
			if _, err := f.New(t.Context()); err != nil {
				t.Fatal(err)
			}
			said := f.screen.String()
			if strings.Contains(said, "may still accept") != (c.doubt != "") || !strings.Contains(said, c.doubt) {
				t.Errorf("%q, want the doubt %q", said, c.doubt)
			}
			f.called("/revoke", c.revocations)
			f.silent(nil)
		})
	}
}
