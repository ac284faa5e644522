package daemonuser

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
)

const (
	packaged = 61001 // the package's user
	other    = 61002 // a user without an account
)

// install writes a host's files, gives some of them away, and returns the configuration file.
func install(t *testing.T, owners map[string]int) string {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	text := strings.ReplaceAll(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/kubeconfig}}]
listeners: [{name: local, address: "127.0.0.1:0", mode: single, cluster: prod}]
stateFile: DIR/state/state.json
`, "DIR", dir)
	err := errors.Join(os.WriteFile(in("config.yaml"), []byte(text), 0o644), os.WriteFile(in("kubeconfig"), nil, 0o600), os.Mkdir(in("state"), 0o700))
	for name, uid := range owners {
		if _, missing := os.Stat(in(name)); missing != nil {
			err = errors.Join(err, os.WriteFile(in(name), nil, 0o600))
		}
		err = errors.Join(err, os.Chown(in(name), uid, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	return in("config.yaml")
}

func TestWhoseDaemonItIs(t *testing.T) {
	if os.Geteuid() != 0 {
		if u := Of(install(t, nil)); u != nil {
			t.Errorf("%+v, want nobody: only root can act as another user", u)
		}
		return
	}
	account := &user.User{Username: "kuberelay", Uid: "61001", Gid: "61001", HomeDir: "/var/lib/kuberelay"}
	dir, byName, byID := packagedDirectory, lookUpName, lookUpID
	defer func() { packagedDirectory, lookUpName, lookUpID = dir, byName, byID }()
	lookUpID = func(uid string) (*user.User, error) {
		if uid == account.Uid {
			return account, nil
		}
		return nil, fs.ErrNotExist
	}
	for name, c := range map[string]struct {
		owners           map[string]int
		noAccount, inEtc bool
		invalid          bool
		misspelt         bool
		want             int // 0: root
	}{
		"everything is root's":                               {},
		"the package's user has the secrets and the state":   {owners: map[string]int{"kubeconfig": packaged, "state": packaged}, want: packaged},
		"its secrets were given to root":                     {owners: map[string]int{"state": packaged}, want: packaged},
		"nothing is its own yet, in the package's directory": {inEtc: true, want: packaged},
		"the configuration there is invalid":                 {inEtc: true, invalid: true, want: packaged},
		"the package is not installed":                       {inEtc: true, noAccount: true},
		"a daemon has run there as root":                     {inEtc: true, owners: map[string]int{"state/state.json": 0}},
		"only its state file was given to root":              {owners: map[string]int{"state": packaged, "state/state.json": 0}, want: packaged},
		"the unit has another user":                          {inEtc: true, owners: map[string]int{"kubeconfig": other, "state": other}, want: other},
		"its configuration has a mistake":                    {owners: map[string]int{"kubeconfig": other, "state": other}, misspelt: true, want: other},
		"a user owns only a directory":                       {owners: map[string]int{"state": other}},
		"a user owns only a secret":                          {owners: map[string]int{"kubeconfig": other}},
	} {
		t.Run(name, func(t *testing.T) {
			file := install(t, c.owners)
			if c.invalid {
				os.WriteFile(file, []byte("["), 0o644)
			}
			if text, _ := os.ReadFile(file); c.misspelt {
				os.WriteFile(file, append(text, "polices: 1\ngossip: 2\n"...), 0o644)
			}
			if c.inEtc {
				packagedDirectory = filepath.Dir(file)
			}
			lookUpName = func(string) (*user.User, error) {
				if c.noAccount {
					return nil, fs.ErrNotExist
				}
				return account, nil
			}
			if u := Of(file); (u == nil) != (c.want == 0) || u != nil && (u.UID != c.want || u.GID != c.want) {
				t.Errorf("%+v, want the user and group %d", u, c.want)
			}
		})
	}
	if u := Of(os.DevNull); u != nil {
		t.Errorf("%+v for what is not a file", u)
	}
}

func TestActingAsTheUser(t *testing.T) {
	own := errors.New("the function's own")
	if err := (*User)(nil).Do(func() error { return own }); err != own {
		t.Errorf("as nobody else: %v", err)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CLOUD_SECRET", "root's")
	t.Setenv("https_proxy", "proxy")
	t.Chdir("/")
	u := &User{Name: "relay", Home: "/home/relay", UID: other, GID: other, Groups: []int{packaged}}
	err := u.Do(func() error {
		if _, err := os.ReadFile(secret); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("root's secret: %v, want it denied", err)
		}
		out, err := exec.Command("sh", "-c", `echo $HOME $CLOUD_SECRET $https_proxy $(grep -E '^(Uid|Gid|Groups|CapPrm):' /proc/self/status)`).Output()
		if want := "/home/relay proxy Uid: 61002 61002 61002 61002 Gid: 61002 61002 61002 61002 Groups: 61001 CapPrm: 0000000000000000\n"; err != nil || string(out) != want {
			t.Errorf("a program has %q, %v, want %q", out, err, want)
		}
		return own
	})
	if os.Getuid() != 0 {
		if err == nil || !strings.Contains(err.Error(), "cannot switch to the user relay") {
			t.Errorf("%v, want that only root can", err)
		}
		return
	}
	if _, denied := os.ReadFile(secret); err != own || denied != nil || os.Getegid() == other || os.Getenv("CLOUD_SECRET") == "" {
		t.Errorf("afterwards: %v, %v, group %d, want the function's error, and root again", err, denied, os.Getegid())
	}
}

func TestNamed(t *testing.T) {
	for _, path := range []string{os.Getenv("PATH"), ""} { // with and without id(1)
		t.Setenv("PATH", path)
		if u, err := Named(t.Context(), "root"); err != nil || u.UID != 0 || u.Name != "root" {
			t.Errorf("with PATH=%q, root is %+v: %v", path, u, err)
		}
		if u, err := Named(t.Context(), "--help"); err == nil {
			t.Errorf("with PATH=%q, an unknown user is %+v", path, u)
		}
	}
}

func TestNeedsRoot(t *testing.T) {
	if err := NeedsRoot(install(t, nil)); err != nil {
		t.Errorf("the owner of the files: %v", err)
	}
	if os.Geteuid() != 0 {
		return // only root can switch to another user
	}
	readable := install(t, nil)
	os.Chmod(filepath.Join(filepath.Dir(readable), "kubeconfig"), 0o644)
	os.Chmod(filepath.Dir(filepath.Dir(readable)), 0o755)
	cases := map[string]bool{
		install(t, nil): true, readable: false, os.DevNull: false,
		install(t, map[string]int{"state": other, "state/state.json": other}): false,
	}
	err := (&User{Name: "other", UID: other, GID: other}).Do(func() error {
		for file, want := range cases {
			if err := NeedsRoot(file); (err != nil) != want {
				t.Errorf("%s: %v, want an error: %t", file, err, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheFilesAreFoundBehindAnEmptyDocument(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("---\n---\nstateFile: /state.json\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if written, _ := filesOf(file); len(written) != 1 || written[0] != "/state.json" {
		t.Errorf("the daemon writes %q, want the state file", written)
	}
}
