package configdir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

func TestOnlyTheOriginalMayOverwriteAndDeleteItsFiles(t *testing.T) {
	for name, c := range map[string]struct {
		opened, other, otherText string
		isCopy, mayBeCopy        bool
		deleted, undecided       string
	}{
		"the original beside a backup": {opened: MainConfig, other: "backup.yaml", otherText: configText, deleted: "prod.token"},
		"the original beside another instance": {
			opened: MainConfig, other: "other.yaml", otherText: strings.Replace(configText, "admin.sock", "other.sock", 1),
		},
		"a draft": {opened: "draft.yaml", other: MainConfig, otherText: configText, isCopy: true, mayBeCopy: true},
		"a draft beside an invalid original": {
			opened: "draft.yaml", other: MainConfig, otherText: configText + "[", isCopy: true, mayBeCopy: true,
		},
		"one of two candidates": {opened: "a.yaml", other: "b.yaml", otherText: configText, mayBeCopy: true, undecided: "prod.token"},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			if err := os.Rename(in.path(MainConfig), in.path(c.opened)); err != nil {
				t.Fatal(err)
			}
			in.write(c.other, c.otherText)
			d := in.open(c.opened)
			s := d.Siblings
			if err := s.CheckNotCopy("do harm"); (err != nil) != c.isCopy {
				t.Errorf("CheckNotCopy: %v", err)
			}
			if err := s.CheckOverwrite(in.path("unused"), in.path("prod.token")); (err != nil) != c.mayBeCopy {
				t.Errorf("CheckOverwrite: %v", err)
			}
			if other := s.Find(func(other Sibling) bool { return other.MayHaveClient("ann") }); (other == nil) != (c.deleted != "") {
				t.Errorf("the other file with the client: %v", other)
			}
			deletion, warnings := s.DeleteFiles(d.Old, []string{in.path("prod.token")}, nil)
			if in.names(deletion.Deleted) != c.deleted || in.names(deletion.Undecided) != c.undecided {
				t.Errorf("%+v, %q", deletion, warnings)
			}
			if kept := filestate.Exists(in.path("prod.token")); kept != (c.deleted == "") || kept != (len(warnings) == 1) {
				t.Errorf("the token is kept: %t, %q", kept, warnings)
			}
		})
	}
}

func TestDeletionSparesTheTargetOfALinkAndWhatTheCallerKeeps(t *testing.T) {
	in := newInstallation(t)
	in.write("target", "secret")
	in.write("kept", "secret")
	if err := os.Symlink("target", in.path("link")); err != nil {
		t.Fatal(err)
	}
	d := in.open(MainConfig)
	paths := []string{in.path("link"), in.path("kept"), in.path("missing")}
	deletion, warnings := d.Siblings.DeleteFiles(d.Old, paths, func(path string) bool { return path != in.path("kept") })
	if len(deletion.Deleted) > 0 || len(warnings) != 1 {
		t.Errorf("%+v, %q", deletion, warnings)
	}
	for name, want := range map[string]bool{"link": false, "target": true, "kept": true} {
		if exists := filestate.Exists(in.path(name)); exists != want {
			t.Errorf("%s exists: %t", name, exists)
		}
	}
}

func TestAFileInAnotherDirectoryIsACopyIfItConfiguresTheSameInstance(t *testing.T) {
	in := newInstallation(t)
	if err := os.Mkdir(in.path("drafts"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ text, original string }{
		"drafts/next.yaml":     {configText, in.path(MainConfig)},
		"drafts/" + MainConfig: {configText, in.path(MainConfig)},
		"drafts/other.yaml":    {strings.Replace(configText, "admin.sock", "other.sock", 1), ""},
	} {
		in.write(name, c.text)
		_, cfg, err := ReadConfig(in.path(name))
		if err != nil {
			t.Fatal(err)
		}
		s := FindSiblings(t.Context(), in.path(name), cfg)
		if err := s.CheckOverwrite(in.path("prod.token")); s.Original != c.original || (err != nil) != (c.original != "") {
			t.Errorf("%s: the original is %q; CheckOverwrite: %v", name, s.Original, err)
		}
	}
}

func TestThePackagedConfigurationIsNoCopyOfOneElsewhere(t *testing.T) {
	in := newInstallation(t)
	_, cfg, err := ReadConfig(in.path(MainConfig))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(PackagedDirectory, MainConfig)
	if original, _ := originalOf(file, cfg, ""); original.Path == in.path(MainConfig) {
		t.Errorf("%s is taken for a copy of %s", file, original.Path)
	}
}
