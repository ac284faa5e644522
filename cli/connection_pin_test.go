package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// fetchFrom sends a GET over a new connection, and returns the response with its body.
func fetchFrom(t *testing.T, address, path string) (reply, string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	response, err := client.Get("http://" + address + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{response.Status, response.StatusCode, response.Header}, string(body)
}

type reply struct {
	Status     string
	StatusCode int
	Header     http.Header
}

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
			if tc.want != "prod" {
				p.stderr.await(t, tc.line)
			}
			if _, got := fetchFrom(t, p.address, "/name"); got != tc.want {
				t.Errorf("the answer is %q's, want %q's", got, tc.want)
			}
			p.stderr.await(t, tc.line)
			for i := 0; i < 6 && tc.want == "prod"; i++ {
				want := []string{"staging", "prod"}[i%2]
				use(want)
				if _, got := fetchFrom(t, p.address, "/name"); got != want {
					t.Errorf("right after a switch to %s, the answer is %q", want, got)
				}
			}
			if use(`""`); tc.want == "prod" { // client-go would turn to localhost:8080
				if _, got := fetchFrom(t, p.address, "/name"); !strings.Contains(got, "no current context") {
					t.Errorf("without a current context, the answer is %s", got)
				}
			}
			if got := prod.Requests(); tc.want != "prod" && len(got) > 0 {
				t.Errorf("prod got %+v", got)
			}
			p.signal(syscall.SIGTERM)
			p.wait()
		})
	}
}
