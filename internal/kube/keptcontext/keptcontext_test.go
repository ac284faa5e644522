package keptcontext

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Contexts, as NAME=CLUSTER/USER.
const (
	prod    = "prod=prod/admin"
	staging = "staging=staging/tester"
	refused = "(refused)"
)

// host is a directory with a kubeconfig and a state file's path.
type host struct {
	t                 *testing.T
	kubeconfig, state string
}

func newHost(t *testing.T, contexts ...string) host {
	dir := t.TempDir()
	h := host{t, filepath.Join(dir, "kubeconfig"), filepath.Join(dir, "state.json")}
	h.write(contexts...)
	return h
}

func (h host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// write replaces the kubeconfig. The first context is the current one, and exists only if it has a cluster.
func (h host) write(contexts ...string) {
	k := api.NewConfig()
	k.CurrentContext, _, _ = strings.Cut(contexts[0], "=")
	for _, c := range contexts {
		name, rest, exists := strings.Cut(c, "=")
		if !exists {
			continue
		}
		cluster, user, _ := strings.Cut(rest, "/")
		k.Contexts[name] = &api.Context{Cluster: cluster, AuthInfo: user}
		k.Clusters[cluster] = &api.Cluster{Server: "https://" + cluster + ".invalid"}
		k.AuthInfos[user] = &api.AuthInfo{Token: "secret"}
	}
	h.must(clientcmd.WriteToFile(*k, h.kubeconfig))
}

// load does what loading a configuration with one cluster does.
func (h host) load() (*Set, *Entry) {
	s := NewSet(h.state)
	return s, s.Add("cluster prod", h.kubeconfig)
}

// start loads, reads and saves.
func (h host) start() (*Set, *Entry) {
	s, e := h.load()
	h.context(e)
	h.save(s)
	return s, e
}

func (h host) save(s *Set) {
	h.t.Helper()
	_, err := new(Saver).Save(s)
	h.must(err)
}

func (h host) context(e *Entry) string {
	h.t.Helper()
	k, err := e.Read(h.kubeconfig)
	if errors.As(err, new(*AmbiguousError)) {
		return refused
	}
	h.must(err)
	return k.CurrentContext
}

func (h host) want(e *Entry, want string) {
	h.t.Helper()
	if got := h.context(e); got != want {
		h.t.Errorf("the context is %q, want %q", got, want)
	}
}

func TestWhichContextIsUsedAfterAnEdit(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string
		want          string
	}{
		"use-context":                        {[]string{prod, staging}, []string{staging, prod}, "prod"},
		"use-context of a new cluster":       {[]string{prod}, []string{staging, prod}, "prod"},
		"use-context of another user":        {[]string{prod}, []string{"root=prod/root", prod}, "prod"},
		"no current context":                 {[]string{prod, staging}, []string{"", prod, staging}, "prod"},
		"the context gets another cluster":   {[]string{prod, staging}, []string{staging, "prod=rebuilt/admin"}, "prod"},
		"a rename":                           {[]string{prod, staging}, []string{staging, "live=prod/admin"}, "live"},
		"a rename among equal contexts":      {[]string{prod}, []string{"z=prod/admin", "a=prod/admin"}, "z"},
		"a new file with other names":        {[]string{prod, staging}, []string{"new=new/new", "shop=new/new"}, "new"},
		"a new file with several clusters":   {[]string{prod}, []string{"a=a/a", "b=b/b"}, refused},
		"a new file without a current one":   {[]string{prod}, []string{"", "a=a/a"}, refused},
		"only the other cluster is left":     {[]string{prod, staging}, []string{"other=staging/new"}, refused},
		"only the other user is left":        {[]string{prod, "root=prod/root"}, []string{"root=prod/root"}, refused},
		"a new cluster beside the other one": {[]string{prod, staging}, []string{"dev=dev/dev", staging}, refused},
		"the first current context":          {[]string{"missing", prod, staging}, []string{staging, prod}, "staging"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, c.before...)
			_, running := h.start()
			h.write(c.after...)
			_, restarted := h.load()
			h.want(running, c.want)
			h.want(restarted, c.want)
		})
	}
}

func TestAClusterThatWasAddedLaterIsNoReplacement(t *testing.T) {
	h := newHost(t, prod)
	s, e := h.start()
	h.write(staging, prod)
	h.want(e, "prod")
	h.save(s)
	h.write(staging)
	_, restarted := h.load()
	h.want(restarted, refused)
	h.write(staging, prod)
	h.want(restarted, "prod")
}

func TestAContextBesideWhatIsLeftOfTheKeptOneIsNoReplacement(t *testing.T) {
	for _, added := range []string{"staging=staging/admin", "root=prod/root"} {
		h := newHost(t, prod)
		_, e := h.start()
		h.write(added, prod)
		k, err := Load(h.kubeconfig)
		h.must(err)
		delete(k.Contexts, "prod") // as by kubectl config delete-context, which leaves the cluster and the user
		h.must(clientcmd.WriteToFile(*k, h.kubeconfig))
		h.want(e, refused)
	}
}

func TestAKubeconfigAtANewPathIsRefusedWhileItsCurrentContextLeadsElsewhere(t *testing.T) {
	h := newHost(t, prod, staging)
	h.start()
	h.kubeconfig += ".moved"
	h.write(staging, prod)
	for range 2 {
		_, e := h.start()
		h.want(e, refused)
	}
	h.write(staging, "dev=dev/dev")
	_, e := h.start()
	h.want(e, "staging")
}

func TestTheContextsMoveToANewStateFile(t *testing.T) {
	h := newHost(t, prod, staging)
	first, _ := h.start()
	h.write(staging, prod)
	socket := h.state
	h.state += ".new"
	s, e := h.load()
	s.MovedFrom("", socket, h.state)
	h.want(e, "prod")
	h.save(s)
	if _, err := os.Stat(first.File()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the former file is left: %v", err)
	}
	_, restarted := h.load()
	h.want(restarted, "prod")
}

func TestARestoredFileEndsTheDoubt(t *testing.T) {
	h := newHost(t, prod, staging)
	first, _ := h.start()
	h.write(staging, prod)
	backup, err := os.ReadFile(first.File())
	h.must(errors.Join(err, os.WriteFile(first.File(), nil, 0o600)))
	_, e := h.load()
	h.want(e, refused)
	h.must(os.WriteFile(first.File(), backup, 0o600))
	h.want(e, "prod")
}

func TestAReloadKeepsTheContextWithoutAFile(t *testing.T) {
	h := newHost(t, prod, staging)
	h.state = ""
	running, _ := h.start()
	h.write(staging, prod)
	next, e := h.load()
	h.want(e, "staging")
	next.Continue(running)
	h.want(e, "prod")
	if next.File() != "" {
		t.Errorf("the file is %q", next.File())
	}
}

func TestANewEntryIsRefusedWhileTheCurrentContextLeadsElsewhere(t *testing.T) {
	h := newHost(t, prod, staging)
	h.start()
	s, old := h.load()
	added := s.Add("cluster staging", h.kubeconfig)
	h.write(staging, prod)
	h.want(old, "prod")
	h.want(added, refused)
	if _, err := s.Compare(h.kubeconfig); err == nil {
		t.Error("Compare has no doubt")
	}

	h.write("shop=prod/admin", prod, staging)
	h.want(added, "prod")
	h.write(staging, prod)
	h.want(added, "prod")
}

func TestAContextIsForgottenOnceItIsNamed(t *testing.T) {
	h := newHost(t, prod, staging)
	h.start()
	h.write(staging, prod)
	h.save(NewSet(h.state))
	if _, err := os.Stat(h.state + suffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file is left: %v", err)
	}
	_, e := h.load()
	h.want(e, "staging")
}

func TestDifferencesNameBothContexts(t *testing.T) {
	h := newHost(t, prod, staging)
	s, _ := h.start()
	if all := s.Warnings(); all != nil {
		t.Errorf("warnings before a change: %q", all)
	}
	h.write(staging, prod)
	want := Difference{h.kubeconfig, "prod", "staging"}
	if got, err := s.Compare(h.kubeconfig); err != nil || got == nil || *got != want {
		t.Errorf("Compare: %v, %v", got, err)
	}
	if all := s.Warnings(); len(all) != 1 || !strings.Contains(all[0], `"prod"`) || !strings.Contains(all[0], `"staging"`) {
		t.Errorf("warnings: %q", all)
	}
	if diff := cmp.Diff([]string{h.kubeconfig}, s.Kubeconfigs()); diff != "" {
		t.Error(diff)
	}
}

func TestWithoutAnEntryTheCurrentContextIsUsed(t *testing.T) {
	h := newHost(t, prod, staging)
	var none *Set
	none.Continue(nil)
	h.save(none)
	difference, err := none.Compare(h.kubeconfig)
	if difference != nil || err != nil || none.Warnings() != nil || none.Kubeconfigs() != nil || none.File() != "" {
		t.Error("a nil Set is not empty")
	}
	ofAnotherPath := NewSet().Add("cluster other", h.kubeconfig+"2")
	h.want(ofAnotherPath, "prod")
	h.write(staging, prod)
	h.want(ofAnotherPath, "staging")
	h.want(nil, "staging")
}

func TestSetsAreEqualWhateverTheyHaveRead(t *testing.T) {
	h := newHost(t, prod)
	read, _ := h.start()
	unread, _ := h.load()
	if !read.Equal(unread) || read.Equal(NewSet(h.state)) || read.Equal(nil) {
		t.Error("Equal does not compare just the files and the kubeconfigs")
	}
}

func TestAnInvalidKubeconfigIsNotQuoted(t *testing.T) {
	h := newHost(t, prod)
	_, e := h.start()
	h.must(os.WriteFile(h.kubeconfig, []byte("users: secret"), 0o600))
	if _, err := e.Read(h.kubeconfig); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("error: %v", err)
	}
}

func TestADamagedFileRefusesOnlyWhatIsDoubtful(t *testing.T) {
	for name, content := range map[string]string{
		"empty":              "",
		"cut short":          `{"version": 1, "kubeconfigs": {"secret`,
		"no version":         `{"kubeconfigs": {}}`,
		"an empty list":      `{"version": 1, "kubeconfigs": {}}`,
		"no kubeconfigs":     `{"version": 1}`,
		"a later version":    `{"version": 2, "kubeconfigs": []}`,
		"a null record":      `{"version": 1, "kubeconfigs": {PATH: null}}`,
		"no context":         `{"version": 1, "kubeconfigs": {PATH: {}}}`,
		"a path that is not": `{"version": 1, "kubeconfigs": {"secret": {"context": "prod"}}}`,
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, staging, prod)
			file := h.state + suffix
			h.must(os.WriteFile(file, []byte(strings.ReplaceAll(content, "PATH", strconv.Quote(h.kubeconfig))), 0o600))
			s, e := h.load()
			_, readErr := e.Read(h.kubeconfig)
			_, saveErr := new(Saver).Save(s)
			for _, said := range []string{fmt.Sprint(readErr), fmt.Sprint(saveErr), strings.Join(s.Warnings(), "")} {
				if !strings.Contains(said, file) || strings.Contains(said, "secret") {
					t.Errorf("the file is not named, or is quoted: %s", said)
				}
			}
			_, restarted := h.load()
			h.want(restarted, refused)

			h.write(prod, "shop=prod/admin")
			h.want(e, "prod")
			h.save(s)
			if repaired, _ := h.load(); repaired.Damage() != nil {
				t.Error(repaired.Damage())
			}
		})
	}
}

func TestADirectoryInPlaceOfTheFileIsReported(t *testing.T) {
	h := newHost(t, prod)
	h.must(os.MkdirAll(filepath.Join(h.state+suffix, "in the way"), 0o700))
	s, e := h.load()
	h.want(e, "prod")
	if _, err := new(Saver).Save(s); err == nil || s.Damage() == nil {
		t.Errorf("Save: %v; Damage: %v", err, s.Damage())
	}
}

func TestEachFileIsWrittenAndRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, prod, staging)
		socket := filepath.Join(t.TempDir(), "admin.sock")
		s := NewSet(h.state, socket)
		h.want(s.Add("cluster prod", h.kubeconfig), "prod")
		var saver Saver
		save := func(want bool) {
			t.Helper()
			if restored, err := saver.Save(s); err != nil || restored != want {
				t.Errorf("restored: %t, %v", restored, err)
			}
		}
		save(false)
		time.Sleep(time.Minute)
		save(false)
		h.must(os.Remove(socket + suffix))
		save(true)
		h.must(os.WriteFile(s.File(), []byte("{"), 0o600))
		save(true)

		h.write(staging, prod)
		h.want(NewSet(h.state).Add("cluster prod", h.kubeconfig), "prod")
		h.want(NewSet("", h.state+"2", socket).Add("cluster prod", h.kubeconfig), "prod")
	})
}

// The file in testdata is stored data, and must never change.
func TestFormatVersion1IsReadAndWritten(t *testing.T) {
	h := newHost(t, staging, prod)
	raw, err := os.ReadFile("testdata/version-1.contexts")
	h.must(err)
	stored := strings.NewReplacer(`"KUBECONFIG"`, strconv.Quote(h.kubeconfig), "\r", "").Replace(string(raw))
	h.must(os.WriteFile(h.state+".contexts", []byte(stored), 0o600))
	s, e := h.load()
	h.want(e, "prod")
	h.want(s.Add("credential prod", h.kubeconfig), "prod")

	h.must(os.Remove(s.File()))
	h.save(s)
	written, err := os.ReadFile(s.File())
	h.must(err)
	if diff := cmp.Diff(stored, string(written)); diff != "" {
		t.Errorf("(-stored +written):\n%s", diff)
	}
}

func TestAnUnusableCacheMattersOnlyIfAKubeconfigHasOtherContexts(t *testing.T) {
	for _, contexts := range [][]string{{prod}, {prod, staging}} {
		h := newHost(t, contexts...)
		for place, usable := range map[string]bool{filepath.Join(h.state, "cache", "serve"): true, filepath.Join(h.kubeconfig, "serve"): false} {
			s := NewCachedSet(place)
			_, err := s.Add("cluster prod", h.kubeconfig).Read(h.kubeconfig)
			h.must(err)
			if _, err := new(Saver).Save(s); (err == nil) != (usable || len(contexts) == 1) || isAbsent(s.File()) == usable {
				t.Errorf("%q in %s: %v; absent: %t", contexts, place, err, isAbsent(s.File()))
			}
		}
	}
}
