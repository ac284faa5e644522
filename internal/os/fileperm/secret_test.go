package fileperm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestSecretFileOfOthersIsRefused(t *testing.T) {
	dir := t.TempDir()
	create := func(name string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	link := func(name, target string) string {
		path := filepath.Join(dir, name)
		if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
		return path
	}
	systemd := filepath.Join(dir, "systemd")
	credential := create("systemd/token", 0o440)
	t.Setenv("CREDENTIALS_DIRECTORY", link("credentials", systemd))
	public := create("public", 0o644)
	for name, c := range map[string]struct{ path, want string }{
		"the owner's":                            {create("mine", 0o600), ""},
		"read-only":                              {create("frozen", 0o400), ""},
		"through a symlink":                      {link("link", filepath.Join(dir, "mine")), ""},
		"a group's":                              {create("group", 0o640), "(mode 0640): run chmod 600 " + filepath.Join(dir, "group")},
		"everybody's":                            {public, "(mode 0644): run chmod 600 "},
		"everybody's through a symlink":          {link("public-link", public), "(mode 0644)"},
		"others can write it":                    {create("writable", 0o602), "(mode 0602)"},
		"a directory":                            {dir, "is not a regular file"},
		"a device":                               {os.DevNull, "is not a regular file"},
		"missing":                                {filepath.Join(dir, "missing"), "no such file"},
		"systemd's, for a group":                 {credential, ""},
		"systemd's, through its link":            {filepath.Join(dir, "credentials", "token"), ""},
		"systemd's, through a link to it":        {link("to-credential", credential), ""},
		"systemd's, for everybody":               {create("systemd/open", 0o444), "(mode 0444)"},
		"a link in systemd's that leads outside": {link("systemd/out", filepath.Join(dir, "group")), "(mode 0640)"},
		"next to systemd's":                      {create("systemd-not/token", 0o440), "(mode 0440)"},
		"by a path that goes through systemd's":  {systemd + "/../group", "(mode 0640)"},
	} {
		_, readErr := fileperm.ReadSecret(c.path, 8)
		for what, err := range map[string]error{"Check": fileperm.Secret(c.path), "Read": readErr} {
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%s: %s: %v, want %q", name, what, err, c.want)
			}
		}
	}
}

func TestNoMoreIsReadThanTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte("0123456789"), 0o600); err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[bounded.Limit]string{4: "", 10: "0123456789", 100: "0123456789"} {
		if got, err := fileperm.ReadSecret(path, limit); errors.Is(err, bounded.ErrTooLarge) != (want == "") || string(got) != want {
			t.Errorf("Read(%d) = %q, %v, want %q", limit, got, err, want)
		}
	}
}

// TestSecretsOfAPod lays files out as a kubelet does for a volume of a Secret.
func TestSecretsOfAPod(t *testing.T) {
	const version = "..2026_12_18_23_05_06.1234"
	volume := t.TempDir()
	create := func(name string, mode os.FileMode) string {
		path := filepath.Join(volume, version, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	create("of-the-group", 0o440)
	create("for-everybody", 0o444)
	create("writable", 0o660)
	outside := filepath.Join(volume, "outside")
	links := map[string]string{"..data": version, "of-the-group": "..data/of-the-group", "for-everybody": "..data/for-everybody", "writable": "..data/writable"}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(volume, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.WriteFile(outside, nil, 0o600), os.Chmod(outside, 0o440)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, pod, file, want string }{
		{"the pod's group may read", "10.96.0.1", "of-the-group", ""},
		{"everybody may read", "10.96.0.1", "for-everybody", "(mode 0444): set defaultMode: 0400 for its volume, and fsGroup"},
		{"the group may write", "10.96.0.1", "writable", ""},
		{"mounted by subPath", "10.96.0.1", "outside", ""},
		{"not in a pod", "", "of-the-group", "(mode 0440): run chmod 600"},
	} {
		t.Setenv("KUBERNETES_SERVICE_HOST", c.pod)
		err := fileperm.Secret(filepath.Join(volume, c.file))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	if os.Geteuid() != 0 {
		return // who is not root cannot give a file to a group of others
	}
	if err := os.Chown(filepath.Join(volume, "of-the-group"), 0, 54321); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
	if err := fileperm.Secret(filepath.Join(volume, "of-the-group")); err == nil {
		t.Error("a file of another group is taken")
	}
}
