package setup

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// withDraft is an installation of two clusters and the job ci, whose configuration has a copy.
type withDraft struct {
	*furtherCluster
	added           AddedCluster
	original, draft string
	socket          string
}

func newWithDraft(t *testing.T, originalName string) withDraft {
	f, added := twoClusters(t)
	d := withDraft{furtherCluster: f, added: added, original: beside(f.Config, originalName), draft: beside(f.Config, "next.yaml")}
	must(AddUser(t.Context(), UserOptions{
		Config: f.Config, Name: "ci", Cluster: "staging", Auth: AuthToken, TokenSHA256: history.Hash([]byte("ci")),
		PrintRoles: noRoles, Issue: startsIn("staging"),
	}))
	short := must(os.MkdirTemp("", "k")) // the length of a socket's path is limited
	t.Cleanup(func() { _ = os.RemoveAll(short) })
	d.socket = filepath.Join(short, "admin.sock")
	edit(t, f.Config, added.Configuration.Admin.ControlSocket, d.socket)
	must(0, os.Rename(f.Config, d.original))
	write(t, d.draft, string(filestate.Content(d.original)))
	return d
}

// run starts a process that reports a file as its configuration.
func (d withDraft) run(t *testing.T, file string) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(admin.Status{Config: &admin.ConfigStatus{File: file}})
	})}
	l := must(net.Listen("unix", d.socket))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
}

// keepsFiles fails if a step changes any file but the draft.
func (d withDraft) keepsFiles(t *testing.T, step func()) {
	t.Helper()
	before := filesIn(t, filepath.Dir(d.original))
	step()
	after := filesIn(t, filepath.Dir(d.original))
	delete(before, d.draft)
	delete(after, d.draft)
	if diff := cmp.Diff(before, after); diff != "" {
		t.Errorf("the original's files (-before +after):\n%s", diff)
	}
}

func TestARemovalFromACopyChangesOnlyTheCopy(t *testing.T) {
	for name, c := range map[string]struct {
		original  string
		running   bool
		undecided int
	}{
		"config.yaml, stopped":  {configdir.MainConfig, false, 0},
		"another name, running": {"lab.yaml", true, 0},
		"another name, stopped": {"lab.yaml", false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := newWithDraft(t, c.original)
			if c.running {
				d.run(t, d.original)
			}
			d.Config = d.draft
			d.keepsFiles(t, func() {
				must(RemoveUser(t.Context(), RemoveUserOptions{Config: d.draft, Name: "ci"}))
				r := must(RemoveCluster(t.Context(), d.ClusterOptions))
				wantText(t, r.Warnings, d.added.Token+" is kept")
				if len(r.Undecided) != c.undecided || (r.Original == d.original) != (c.undecided == 0) {
					t.Errorf("the original is %q; undecided: %q", r.Original, r.Undecided)
				}
			})
		})
	}
}

func TestARemovalFromTheLoadedFileIgnoresItsCopies(t *testing.T) {
	for _, loaded := range []string{"", "lab.yaml", filepath.Join(t.TempDir(), "in-a-container", "lab.yaml")} {
		d := newWithDraft(t, "lab.yaml")
		if loaded == "" {
			loaded = d.original
		}
		d.run(t, loaded)
		d.Config = d.original
		must(RemoveUser(t.Context(), RemoveUserOptions{Config: d.original, Name: "ci"}))
		r := must(RemoveCluster(t.Context(), d.ClusterOptions))
		if len(r.Deleted) != 2 || len(r.Warnings) > 0 {
			t.Errorf("deleted %q; %q", r.Deleted, r.Warnings)
		}
		for _, name := range []string{configdir.ClientKubeconfig, configdir.StartsFile} {
			if text := string(filestate.Content(beside(d.original, name))); mentions(text, "staging") {
				t.Errorf("%s is left with:\n%s", name, text)
			}
		}
	}
}

func TestACommandOnACopyReplacesAndRevokesNothing(t *testing.T) {
	for name, command := range map[string]func(*testing.T, withDraft) error{
		"clusters add --replace": func(t *testing.T, d withDraft) error {
			d.Config = d.draft
			d.Replace = true
			_, err := d.add(t)
			return err
		},
		"renew": func(t *testing.T, d withDraft) error {
			_, err := Renew(t.Context(), RenewOptions{Config: d.draft, NewAuthority: true})
			return err
		},
		"users reissue": func(t *testing.T, d withDraft) error {
			_, err := ReissueUser(t.Context(), ReissueOptions{
				Config: d.draft, Name: "ci", TokenSHA256: history.Hash([]byte("new")),
				IssueAndRevoke: func(*ReissuedUser) (string, error) { return "staging", nil },
			})
			return err
		},
		"users remove --revoke": func(t *testing.T, d withDraft) error {
			revoke := func(*RemovedUser, *config.Configuration, *config.Client) error { return nil }
			_, err := RemoveUser(t.Context(), RemoveUserOptions{Config: d.draft, Name: "ci", Revoke: revoke})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newWithDraft(t, configdir.MainConfig)
			d.keepsFiles(t, func() { wantText(t, command(t, d), "is a copy of "+d.original) })
		})
	}
}

func TestACopyInAnotherDirectoryIsKnownWhileTheOriginalRuns(t *testing.T) {
	d := newWithDraft(t, configdir.MainConfig)
	d.run(t, d.original)
	d.Config = filepath.Join(t.TempDir(), configdir.MainConfig)
	write(t, d.Config, string(filestate.Content(d.original)))
	d.keepsFiles(t, func() {
		_, err := Renew(t.Context(), RenewOptions{Config: d.Config})
		wantText(t, err, "is a copy of "+d.original)
	})
}

func TestNoCredentialIsReplacedWhileTheOriginalIsUnknown(t *testing.T) {
	d := newWithDraft(t, "lab.yaml")
	d.Config = d.draft
	d.Replace = true
	d.keepsFiles(t, func() {
		_, err := d.add(t)
		wantText(t, err, "may be the original")
	})
}

func TestAUserWhoIsAddedAgainToACopyKeepsTheOriginalsStart(t *testing.T) {
	d := newWithDraft(t, configdir.MainConfig)
	d.keepsFiles(t, func() {
		must(RemoveUser(t.Context(), RemoveUserOptions{Config: d.draft, Name: "ci"}))
		r := must(AddUser(t.Context(), UserOptions{
			Config: d.draft, Name: "ci", Cluster: "prod", Auth: AuthToken, TokenSHA256: history.Hash([]byte("ci")),
			PrintRoles: noRoles, Issue: startsIn("prod"),
		}))
		wantText(t, r.Warnings, configdir.StartsFile)
	})
}

func TestARemovalNamesTheTargetOfALinkedSecret(t *testing.T) {
	f, added := twoClusters(t)
	target := filepath.Join(must(filepath.EvalSymlinks(t.TempDir())), "secret")
	must(0, os.Rename(added.Token, target))
	must(0, os.Symlink(target, added.Token))
	r := must(RemoveCluster(t.Context(), f.ClusterOptions))
	if !filestate.Exists(target) || filestate.Exists(added.Token) || mentions(r.Deleted, added.Token) || !mentions(r.Warnings, target) {
		t.Errorf("deleted %q; %q", r.Deleted, r.Warnings)
	}
}
