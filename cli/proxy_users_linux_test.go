package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// getAs sends a GET from a socket that belongs to uid. Only root can choose another user than its own.
func getAs(t *testing.T, uid int, address, path string) (code int, body string) {
	t.Helper()
	c, err := socketOf(uid).Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: Prometheus\r\n\r\n", path, address)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func socketOf(uid int) *net.Dialer {
	return &net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) { err = syscall.Fchown(int(fd), uid, -1) })
		return errors.Join(failed, err)
	}}
}

// test/lab/clients runs the recipe with Prometheus itself, and test/lab/docs the bastion's endpoint that init sets up.
func TestWhoIsServedOnLoopback(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../docs/clients.md"), "\n## Prometheus\n")
	recipe := regexp.MustCompile("`kuberelay (proxy[^`]*)`").FindStringSubmatch(section)
	if recipe == nil {
		t.Fatal("the recipe for Prometheus does not say how to start the proxy")
	}
	api := fakeapi.New(t, fakeapi.Options{})
	const discovery, scrape = "/api/v1/pods", "/api/v1/namespaces/shop/pods/web:8080/proxy/metrics"
	api.Handle("GET "+discovery, fakeapi.Text(200, "served"))
	api.Handle("GET "+scrape, fakeapi.Text(200, "served"))
	kubeconfig := api.Kubeconfig("secret")
	proxy := func(args ...string) func(*testing.T) string {
		return func(t *testing.T) string {
			p := serve(t, programCommand(t, "kuberelay", append(args, "--port=0", "--kubeconfig="+kubeconfig)...))
			t.Cleanup(func() { p.wait() }) // the test's end kills it
			return p.address
		}
	}
	team := func(t *testing.T) string {
		file := filepath.Join(t.TempDir(), "config.yaml")
		write(t, file, fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: prod, kubeconfig: {path: %q}}],
listeners: [{name: team, address: "127.0.0.1:0", mode: single, cluster: prod}]}`, kubeconfig))
		cmd, out := programCommand(t, "kuberelay", "serve", "--config="+file), &watched{}
		cmd.Stdout = out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Wait() })
		out.await(t, "\n")
		return strings.TrimSpace(strings.TrimPrefix(out.String(), "Serving team on "))
	}
	for _, tc := range []struct {
		name   string
		start  func(*testing.T) (address string)
		shared bool
	}{
		{"a proxy refuses another user", proxy("proxy"), false},
		{"the manual's proxy for Prometheus serves it", proxy(strings.Fields(recipe[1])...), true},
		{"a team's single listener serves it", team, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			address := tc.start(t)
			for _, path := range []string{discovery, scrape} {
				if code, body := getAs(t, os.Geteuid(), address, path); code != http.StatusOK {
					t.Errorf("the owner gets %d %s", code, body)
				}
				if os.Geteuid() != 0 {
					continue
				}
				before := len(api.Requests("GET " + path))
				code, body := getAs(t, 61234, address, path)
				forwarded := len(api.Requests("GET "+path)) > before
				refused := code == http.StatusForbidden && strings.Contains(body, "--all-users")
				if forwarded != tc.shared || refused == tc.shared {
					t.Errorf("another user gets %d %s; forwarded: %t", code, body, forwarded)
				}
			}
		})
	}
}
