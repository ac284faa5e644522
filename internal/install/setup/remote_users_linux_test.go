//go:build slow

package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
)

func matchesOf(c *config.Client) string {
	var all []string
	for _, m := range c.Match {
		switch {
		case m.Certificate != nil:
			all = append(all, "certificate")
		case m.UnixUser != "":
			all = append(all, "unix")
		case m.Expires.IsZero():
			all = append(all, m.TokenSHA256[:1])
		default:
			all = append(all, fmt.Sprint(m.TokenSHA256[:1], " until ", m.Expires.Year()))
		}
	}
	return strings.Join(all, ", ")
}

func TestANewUserHasOnlyTheChosenMatch(t *testing.T) {
	_, r := firstHost(t)
	for auth, want := range map[Auth]string{"": "unix, certificate", AuthCertificate: "certificate", AuthToken: "9"} {
		o := UserOptions{Config: r.Config, Name: "new" + string(auth), Auth: auth, TokenSHA256: hashOf("9"), PrintRoles: noRoles, Issue: startsIn("")}
		added := must(AddUser(t.Context(), o))
		cfg := must(config.Load(r.Config))
		if got := matchesOf(&cfg.Clients[findUser(cfg, o.Name)]); got != want || (added.ClientKubeconfig != "") != (auth == "") {
			t.Errorf("--auth=%s: the client matches %s, want %s; local kubeconfig %q", auth, got, want, added.ClientKubeconfig)
		}
	}
}

func TestARefusedUserGetsNoRolesAndChangesNothing(t *testing.T) {
	for want, prepare := range map[string]func(*testing.T, *UserOptions){
		"the name alice is taken": func(_ *testing.T, o *UserOptions) { o.Name = "alice" },
		"the name job is taken":   func(t *testing.T, o *UserOptions) { withClient(t, o.Config, "{uid: 4711}") },
		"would make":              func(_ *testing.T, o *UserOptions) { o.Name = `CORP\job` },
		"the file exists": func(_ *testing.T, o *UserOptions) {
			o.Issue = func(*AddedUser) (string, error) { return "", errors.New("the file exists") }
		},
		"the roles were printed": func(*testing.T, *UserOptions) {}, // and printing them has failed
		"the CA key is not on this host": func(_ *testing.T, o *UserOptions) {
			must(0, os.Remove(filepath.Join(filepath.Dir(o.Config), authority.KeyFile)))
		},
		"cannot replace": func(_ *testing.T, o *UserOptions) {
			must(0, os.MkdirAll(o.Config+filechange.StagedSuffix+"/full", 0o700))
		},
	} {
		t.Run(want, func(t *testing.T) {
			h, r := firstHost(t)
			o := UserOptions{Config: r.Config, Name: "job", Auth: AuthToken, TokenSHA256: hashOf("9"), Issue: startsIn("")}
			o.PrintRoles = func(*AddedUser) error { return errors.New("the roles were printed") }
			prepare(t, &o)
			before := h.files(t)
			if _, err := AddUser(t.Context(), o); !mentions(err, want) {
				t.Error(err)
			}
			if diff := cmp.Diff(before, h.files(t)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAUserWithoutAnAccountNeedsAFlattenedKubeconfig(t *testing.T) {
	h, r := ownCredentials(t, "probe-canary")
	token := filepath.Join(t.TempDir(), "token")
	write(t, token, "ann-canary")
	o := UserOptions{Config: r.Config, Name: "ann", Auth: AuthCertificate, Issue: startsIn("")}
	o.CredentialFrom = h.kubeconfigOf(t, api.AuthInfo{TokenFile: token}, api.Cluster{})
	if _, err := AddUser(t.Context(), o); !mentions(err, "is not opened for a user without a Unix account") {
		t.Error(err)
	}
	o.CredentialFrom = h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, api.Cluster{})
	added := must(AddUser(t.Context(), o))
	removed := must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "ann"}))
	if added.Stored.User != "ann" || !cmp.Equal(removed.Deleted, []string{added.File}) {
		t.Errorf("added %+v, and deleted %q", added.User, removed.Deleted)
	}
}

func TestReissue(t *testing.T) {
	const certificate = "{certificate: {commonName: job}}"
	for name, c := range map[string]struct {
		match   string
		auth    Auth
		want    string // the matches afterwards
		refusal string
	}{
		"a token":                     {"{#1}", "", "9", ""},
		"a certificate":               {certificate, "", "certificate", ""},
		"expires stays":               {"{#1, expires: 2998-01-01T00:00:00Z}", "", "9 until 2998", ""},
		"the latest expires stays":    {"{#1, expires: 2001-01-01T00:00:00Z}, {#2, expires: 2999-01-01T00:00:00Z}, {#3, expires: 2998-01-01T00:00:00Z}", "", "9 until 2999", ""},
		"one token did not expire":    {"{#1, expires: 2998-01-01T00:00:00Z}, {#2}, {#3, expires: 2999-01-01T00:00:00Z}", "", "9", ""},
		"a token for both kinds":      {"{#1}, " + certificate + ", {#2}", AuthToken, "9, certificate", ""},
		"a certificate for both":      {"{#1}, " + certificate, AuthCertificate, "certificate", ""},
		"both kinds need a choice":    {"{#1}, " + certificate, "", "", "choose the new one with --auth"},
		"no client gains a kind":      {certificate, AuthToken, "", "has a certificate, and no token"},
		"an expired token":            {"{#1, expires: 2001-01-01T00:00:00Z}", "", "", "expired on 2001-01-01"},
		"a Unix user without either":  {"{unixUser: job}", "", "", "nothing to reissue"},
		"another client's Unix user":  {"{#1}]}\n- {name: other, match: [{unixUser: job}, {#2}", "", "", "Unix user of the client other, and also another client"},
		"a client that is not a user": {"{uid: 4711}", "", "", "is not one user"},
	} {
		t.Run(name, func(t *testing.T) {
			h, r := firstHost(t)
			withClient(t, r.Config, c.match)
			before, replaced := h.files(t), false
			_, err := ReissueUser(t.Context(), ReissueOptions{
				Config: r.Config, Name: "job", Auth: c.auth, TokenSHA256: hashOf("9"),
				IssueAndRevoke: func(*ReissuedUser) (string, error) {
					replaced = true
					if string(must(os.ReadFile(r.Config))) != before[r.Config] {
						t.Error("a token is gone before it is revoked")
					}
					return "", nil
				},
			})
			if c.refusal != "" {
				if !mentions(err, c.refusal) || replaced || !cmp.Equal(before, h.files(t)) {
					t.Errorf("%v; replaced: %t", err, replaced)
				}
				return
			}
			if got := matchesOf(&must(config.Load(r.Config)).Clients[0]); err != nil || got != c.want || !replaced {
				t.Errorf("%v; replaced: %t; the client matches %s, want %s", err, replaced, got, c.want)
			}
		})
	}
}

func TestAFailedRevocationChangesNoFile(t *testing.T) {
	h, r := firstHost(t)
	withClient(t, r.Config, "{#1}")
	before, refused := h.files(t), errors.New("not running")
	_, reissueErr := ReissueUser(t.Context(), ReissueOptions{
		Config: r.Config, Name: "job", TokenSHA256: hashOf("9"), IssueAndRevoke: func(*ReissuedUser) (string, error) { return "", refused },
	})
	_, removeErr := RemoveUser(t.Context(), RemoveUserOptions{
		Config: r.Config, Name: "job", Revoke: func(*RemovedUser, *config.Configuration, *config.Client) error { return refused },
	})
	if diff := cmp.Diff(before, h.files(t)); diff != "" || !errors.Is(reissueErr, refused) || !errors.Is(removeErr, refused) {
		t.Error(reissueErr, removeErr, diff)
	}
}
