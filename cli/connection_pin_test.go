package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestProxyAfterUseContext(t *testing.T) {
	for name, tc := range map[string]struct{ line, want string }{
		"stays":   {"staying with the context that this command started with", "staging"},
		"follows": {"connection parameters changed", "prod"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			staging, prod := fakeapi.New(t, fakeapi.Options{Plain: true}), fakeapi.New(t, fakeapi.Options{Plain: true, UID: "prod"})
			staging.Handle("GET /name", fakeapi.Text(200, "staging"))
			prod.Handle("GET /name", fakeapi.Text(200, "prod"))
			file := filepath.Join(t.TempDir(), "kubeconfig")
			use := func(context string) {
				write(t, file+".new", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: %s,
contexts: [{name: staging, context: {cluster: s}}, {name: prod, context: {cluster: p}}],
clusters: [{name: s, cluster: {server: %q}}, {name: p, cluster: {server: %q}}]}`, context, staging.URL, prod.URL))
				if err := os.Rename(file+".new", file); err != nil {
					t.Fatal(err)
				}
			}
			use("staging")
			args := []string{"--port=0", "--kubeconfig=" + file}
			if tc.want == "prod" {
				args = append(args, "--follow-kubeconfig")
			}
			p := serveWith(t, args...)
			use("prod")
			p.stderr.await(t, tc.line)
			if tc.want == "prod" {
				prod.Await("GET /readyz", 1)
			}
			if got := get(t, &http.Transport{DisableKeepAlives: true}, "http://"+p.address+"/name"); got != tc.want {
				t.Errorf("the answer is %q's, want %q's", got, tc.want)
			}
			if got := prod.Requests(); tc.want != "prod" && len(got) > 0 {
				t.Errorf("prod got %+v", got)
			}
			p.signal(syscall.SIGTERM)
			p.wait()
		})
	}
}

func TestWhichProxiesFollowTheKubeconfig(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want bool
	}{
		{[]string{"--context=a"}, false},
		{[]string{"--follow-kubeconfig"}, true},
		{[]string{"--socket-activation"}, false},
		{[]string{"--socket-activation", "--context=a"}, true},
		{[]string{"--socket-activation", "--context=a", "--follow-kubeconfig=false"}, false},
	} {
		fs := newProxy(streams{}).Flags()
		if err := fs.Parse(tc.args); err != nil {
			t.Fatal(err)
		}
		if got := followsKubeconfig(fs); got != tc.want {
			t.Errorf("%q: %v, want %v", tc.args, got, tc.want)
		}
	}
}
