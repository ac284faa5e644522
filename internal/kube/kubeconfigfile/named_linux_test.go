package kubeconfigfile

import (
	"fmt"
	"os"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// pipe returns a path as the shell makes it for <(printf text).
func pipe(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	w.WriteString(text)
	w.Close()
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

// restConfig loads a kubeconfig from a pipe. Its current user has tokenFile, and the user "other" has a token.
func restConfig(t *testing.T, tokenFile string, overrides clientcmd.ConfigOverrides) (*rest.Config, error) {
	t.Helper()
	rules := RulesForFile(pipe(t, fmt.Sprintf(`
current-context: c
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: u, user: {tokenFile: %q}}, {name: other, user: {token: other}}]
contexts: [{name: c, context: {cluster: c, user: u}}, {name: other, context: {cluster: c, user: other}}]`, tokenFile)))
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(LimitToken(rules, &overrides), &overrides).ClientConfig()
}

func TestATokenFileIsReadAsByClientGo(t *testing.T) {
	for _, path := range []string{file(t, "token"), pipe(t, "token")} {
		c, err := restConfig(t, path, clientcmd.ConfigOverrides{})
		if err != nil || c.BearerToken != "token" || c.BearerTokenFile != path {
			t.Errorf("%s: got %v and %v", path, c, err)
		}
	}
}

func TestATokenFileThatIsTooLargeIsRefusedOnlyIfItIsUsed(t *testing.T) {
	for _, path := range []string{fileLargerThan(t, bounded.Token), "/dev/zero"} {
		_, err := restConfig(t, path, clientcmd.ConfigOverrides{})
		wantTooLarge(t, err, path)
		for _, overrides := range []clientcmd.ConfigOverrides{
			{CurrentContext: "other"},
			{Context: api.Context{AuthInfo: "other"}},
			{AuthInfo: api.AuthInfo{Token: "other"}},
		} {
			if c, err := restConfig(t, path, overrides); err != nil || c.BearerToken != "other" {
				t.Errorf("%s with %+v: got %v and %v", path, overrides, c, err)
			}
		}
	}
}

func TestAClientRefusesAFileThatIsTooLarge(t *testing.T) {
	path := fileLargerThan(t, bounded.File)
	for _, c := range []*rest.Config{{CAFile: path}, {CertFile: path}, {KeyFile: path}, {BearerTokenFile: path}} {
		_, err := HTTPClient(c)
		wantTooLarge(t, err, path)
		_, err = Transport(c)
		wantTooLarge(t, err, path)
	}
}

func TestAClientGetsTheContentOfAPipeAndThePathOfAFile(t *testing.T) {
	key := file(t, "key")
	c, err := limitFiles(&rest.Config{CAFile: pipe(t, "ca"), KeyFile: key, BearerTokenFile: pipe(t, "token\n")})
	if err != nil {
		t.Fatal(err)
	}
	if string(c.CAData) != "ca" || c.BearerToken != "token" || c.CAFile+c.BearerTokenFile != "" {
		t.Errorf("the pipes: %v", c)
	}
	if c.KeyFile != key || c.KeyData != nil {
		t.Errorf("the file: %v", c)
	}
}
