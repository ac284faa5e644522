package kubeconfigfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func fileLargerThan(t *testing.T, limit bounded.Limit) string {
	t.Helper()
	path := file(t, "")
	if err := os.Truncate(path, int64(limit)+1); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantTooLarge(t *testing.T, err error, path string) {
	t.Helper()
	if !errors.Is(err, bounded.ErrTooLarge) || !strings.Contains(err.Error(), path) {
		t.Errorf("got %.200v, want that %s is too large", err, path)
	}
}

// sampleFiles returns the paths of kubeconfigs that overlap, and of some that cannot be loaded.
func sampleFiles(t *testing.T) []string {
	return []string{
		file(t, `
current-context: a
clusters: [{name: both, cluster: {server: "https://a.invalid", certificate-authority: ca.crt}}]
users: [{name: both, user: {tokenFile: ../token}}, {name: a, user: {exec: {command: ./plugin}}}]
contexts: [{name: a, context: {cluster: both, user: a}}]
extensions: [{name: both, extension: {from: a}}]`),
		file(t, `
current-context: b
clusters: [{name: both, cluster: {server: "https://b.invalid", tls-server-name: b}}]
users: [{name: both, user: {client-key: key}}]
contexts: [{name: a, context: {namespace: b}}, {name: b, context: {cluster: both}}]
extensions: [{name: both, extension: {from: b}}, {name: b, extension: {}}]`),
		file(t, "{clusters: null, users: null, contexts: null}"),
		file(t, ""),
		file(t, "["),
		t.TempDir(),
		filepath.Join(t.TempDir(), "missing"),
		"",
	}
}

func TestAFileIsLoadedAsByClientGo(t *testing.T) {
	for _, path := range append(sampleFiles(t), file(t, "preferences: {colors: true}")) {
		got, err := Load(path)
		want, wantErr := clientcmd.LoadFromFile(path)
		if diff := cmp.Diff(want, got); diff != "" || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Errorf("%s: got %v, want %v\n%s", path, err, wantErr, diff)
		}
	}
}

func TestFilesAreMergedAsByClientGo(t *testing.T) {
	paths := sampleFiles(t)
	for _, first := range paths {
		wantAsClientGo(t, RulesForFile(first))
		for _, second := range paths {
			wantAsClientGo(t, RulesForList([]string{first, second}))
		}
	}
}

func wantAsClientGo(t *testing.T, rules Rules) {
	t.Helper()
	var warning error
	rules.WarnIfAllMissing = true
	rules.Warner = func(err error) { warning = err }
	got, err := rules.Load()
	gotErrors := fmt.Sprint(err, warning)
	warning = nil
	want, err := rules.ClientConfigLoadingRules.Load()
	wantErrors := fmt.Sprint(err, warning)
	if diff := cmp.Diff(want, got) + cmp.Diff(wantErrors, gotErrors); diff != "" {
		t.Errorf("%q:\n%s", rules.GetLoadingPrecedence(), diff)
	}
}

func TestAKubeconfigThatIsTooLargeIsRefused(t *testing.T) {
	path := fileLargerThan(t, bounded.File)
	_, err := RulesForList([]string{file(t, ""), path}).Load()
	wantTooLarge(t, err, path)
}

func TestAFileIsNotParsedAgainForEachOfItsUsers(t *testing.T) {
	text := "contexts:\n"
	for i := range 20 {
		text += fmt.Sprintf("- {name: c%d, context: {cluster: c, user: u}}\n", i)
	}
	path := file(t, text)
	parsing := testing.AllocsPerRun(1, func() { clientcmd.LoadFromFile(path) })
	if loading := testing.AllocsPerRun(20, func() { Load(path) }); loading > parsing/2 {
		t.Errorf("loading again takes %.0f allocations, and parsing %.0f", loading, parsing)
	}
}

func TestFilesWithTheSameContentHaveSeparateResults(t *testing.T) {
	const text = "clusters: [{name: c, cluster: {server: https://a}}]"
	for range 3 {
		path := file(t, text)
		k, err := Load(path)
		if err != nil {
			t.Fatal(err)
		}
		c := k.Clusters["c"]
		if c.Server != "https://a" || c.LocationOfOrigin != path {
			t.Errorf("%s has %+v", path, c)
		}
		c.Server = "https://b"
	}
}
