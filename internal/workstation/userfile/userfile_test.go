//go:build unix

package userfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"
)

func content(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func TestReplaceKeepsLinkAndModeAndCanBeUndone(t *testing.T) {
	dir := t.TempDir()
	target, link := filepath.Join(dir, "target"), filepath.Join(dir, "link")
	remove, err := Replace(target, []byte("old"))
	if err != nil {
		t.Fatal(err)
	}
	os.Chmod(target, 0o640)
	os.Symlink(target, link)
	undo, err := Replace(link, []byte("new"))
	if info, _ := os.Stat(target); err != nil || content(target) != "new" || info.Mode() != 0o640 {
		t.Fatalf("%v; %q with mode %v", err, content(target), info.Mode())
	}
	if same, err := Replace(link, []byte("new")); same != nil || err != nil {
		t.Errorf("the same content was written again: %v", err)
	}
	if err := undo(); err != nil || content(link) != "old" {
		t.Errorf("%v; %q after the undo", err, content(link))
	}
	if err := remove(); err != nil || content(target) != "" {
		t.Errorf("%v; the new file is left", err)
	}
	for _, path := range []string{filepath.Join(dir, "missing", "file"), "/dev/null/file"} {
		if _, err := Replace(path, nil); err == nil {
			t.Errorf("no error for %s", path)
		}
	}
}

func TestAKubeconfigIsEditedOrLeftAlone(t *testing.T) {
	for want, arrange := range map[string]func(path string) string{
		"":                    func(path string) string { return path },
		"another program":     func(path string) string { os.WriteFile(path+".lock", nil, 0o600); return path },
		"is read-only":        func(path string) string { os.WriteFile(path, []byte("{}"), 0o400); return path },
		"yaml":                func(path string) string { os.WriteFile(path, []byte("a: ["), 0o600); return path },
		"a directory of your": func(path string) string { return filepath.Join(path, "below") },
	} {
		path := arrange(filepath.Join(t.TempDir(), "config"))
		before := content(path)
		_, err := EditKubeconfig(path, func(k *api.Config) { k.CurrentContext = "edited" })
		if want == "" && (err != nil || !strings.Contains(content(path), "edited")) || want != "" && (err == nil || !strings.Contains(err.Error(), want) || content(path) != before) {
			t.Errorf("%v, want %q; the file has %q", err, want, content(path))
		}
	}
}

func TestALinkToAMissingFileIsFollowed(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	os.Symlink("target", link)
	if _, err := Replace(link, []byte("new")); err != nil || content(filepath.Join(dir, "target")) != "new" {
		t.Errorf("the target was not created: %v", err)
	}
}

func TestUndoKeepsALaterEdit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, state := range []string{"created", "replaced"} {
		undo, err := Replace(path, []byte(state))
		if err != nil {
			t.Fatal(err)
		}
		os.WriteFile(path, []byte("edited"), 0o600)
		if err := undo(); err == nil || content(path) != "edited" {
			t.Errorf("%s: %v; the file has %q", state, err, content(path))
		}
	}
}
