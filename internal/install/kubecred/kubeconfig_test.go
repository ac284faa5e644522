package kubecred

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestExplainLoadError(t *testing.T) {
	dir := t.TempDir()
	junk := filepath.Join(dir, "junk")
	if err := os.WriteFile(junk, []byte("a-secret-token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		junk:                          junk + " is not a valid kubeconfig",
		dir:                           "name a readable file",
		filepath.Join(dir, "missing"): "name a readable file",
	} {
		_, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}).Load()
		got := ExplainLoadError(err).Error()
		if !strings.Contains(got, want) || strings.Contains(got, "struct") || strings.Contains(got, "a-secret") {
			t.Errorf("%s: %q, want %q without a Go type or the file's content", path, got, want)
		}
	}
}
