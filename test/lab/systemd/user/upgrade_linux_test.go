package user

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// lastWithoutTLS is the last release whose autostart wrote a context with plain HTTP.
const lastWithoutTLS = "v0.15.0"

// Each step continues from the previous one.
func TestAnAutostartWithoutTLSIsUpgraded(t *testing.T) {
	l := newLogin(t)
	step := func(name string, f func(*testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	installed, old, current := filepath.Join(l.bin, "kuberelay"), filepath.Join(l.root, "old"), filepath.Join(l.root, "current")
	if err := lab.BuildRelease(t.Context(), lastWithoutTLS, old); errors.Is(err, lab.ErrNoHistory) {
		t.Skip(err)
	} else {
		must(t, err)
	}
	must(t, os.Chmod(old, 0o755))
	must(t, os.Rename(installed, current))
	install := func(t *testing.T, program string) {
		must(t, exec.Command("ln", "--force", program, installed).Run())
		l.want(t, "", "systemctl", "--user", "try-restart", "kuberelay-proxy@*.service")
	}
	works := func(t *testing.T) {
		l.want(t, "pod/shell", "kubectl", "get", "pods", "--output=name")
		l.want(t, "pod/shell", "kubectl", "--context=own", "get", "pods", "--output=name")
		l.want(t, "from the pod", "kubectl", "exec", "shell", "--", "echo", "from the pod")
	}
	var proxy string
	step("the old release sets it up", func(t *testing.T) {
		install(t, old)
		proxy = address.FindString(l.want(t, "It is the current context", "kuberelay", "autostart"))
		l.want(t, "http://"+proxy, "kubectl", "config", "view", "--minify")
		l.want(t, "", "kubectl", "config", "set-context", "own", "--cluster="+odd+"-kuberelay")
		l.want(t, "", "kubectl", "config", "set-credentials", "viewer", "--token=of-a-viewer")
		works(t)
	})
	step("after the upgrade it works, and says that it is unprotected", func(t *testing.T) {
		install(t, current)
		works(t)
		l.want(t, "pod/shell", "kubectl", "--user=viewer", "get", "pods", "--output=name")
		l.want(t, "unprotected, without TLS: run kuberelay autostart --context=", "kuberelay", "autostart", "--list")
		l.want(t, "the context uses plain HTTP", "cat", l.root+"/proxy.log")
	})
	step("after the upgrade step it works, and refuses another user", func(t *testing.T) {
		l.want(t, proxy, "kuberelay", "autostart", "--context="+odd)
		works(t)
		l.want(t, "APIVersions", "curl", "-fsS", "http://"+proxy+"/api")
		l.refused(t, owner, "for another user, token or certificate", "kubectl", "--user=viewer", "get", "pods")
		l.refused(t, owner, "for another user, token or certificate", "kubectl", "--user=admin", "exec", "shell", "--", "true")
		if out := l.want(t, "running", "kuberelay", "autostart", "--list"); strings.Contains(out, "unprotected") {
			t.Error("it is still said to be unprotected")
		}
	})
	step("another program at the port gets no request", func(t *testing.T) {
		unit := "kuberelay-proxy@*"
		l.want(t, "", "systemctl", "--user", "stop", unit+".socket", unit+".service")
		l.takePort(t, proxy)
		l.refused(t, owner, "certificate", "kubectl", "create", "secret", "generic", "s", "--from-literal=password=hunter2")
	})
	step("after a rollback, autostart makes it work again", func(t *testing.T) {
		install(t, old)
		l.want(t, "It is the current context", "kuberelay", "autostart")
		works(t)
	})
}

// takePort serves TLS at an address until the test ends, with a certificate for that address from another CA.
func (l *login) takePort(t *testing.T, address string) {
	t.Helper()
	certFile, keyFile, err := l.cluster.IssueServing("another-program", "127.0.0.1")
	must(t, err)
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	must(t, err)
	socket, err := net.Listen("tcp", address)
	must(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the other program got %s %s", r.Method, r.URL)
	})}
	go server.Serve(tls.NewListener(socket, &tls.Config{Certificates: []tls.Certificate{pair}}))
	t.Cleanup(func() { must(t, server.Close()) })
}
