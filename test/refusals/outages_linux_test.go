//go:build slow

package refusals

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// outages are the failures that kuberelay cannot mend, with what kubectl's own error says.
var outages = map[string]struct {
	dial error              // of each connection to the cluster
	edit func(*rest.Config) // the kubeconfig
	want string
}{
	"no such name": {
		dial: &net.DNSError{Err: "no such host", Name: "api.example.test", IsNotFound: true},
		want: `no API server of the cluster can be used: .*api\.example\.test.*no such host`,
	},
	"a closed port": {
		dial: os.NewSyscallError("connect", syscall.ECONNREFUSED),
		want: `no API server of the cluster can be used: .*connection refused`,
	},
	"lost packets": {
		dial: os.ErrDeadlineExceeded,
		want: `no API server of the cluster can be used: .*dial: i/o timeout`,
	},
	"a wrong certificate": {
		edit: func(c *rest.Config) { c.CAData = pki.NewAuthority("another").PEM },
		want: `no API server of the cluster can be used: .*is not signed by the cluster's CA`,
	},
	"a failing plugin": {
		edit: func(c *rest.Config) {
			c.BearerToken, c.ExecProvider = "", &clientcmdapi.ExecConfig{
				APIVersion: "client.authentication.k8s.io/v1", Command: "/bin/false", InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
			}
		},
		want: `plugin /bin/false failed: exit code 1; to see its output and log in, run: kubectl version`,
	},
}

// TestEveryOutageReachesTheTerminal runs each kubectl with an empty and with a warm cache of discovery.
// The cause has to be in its last line, which is its own error.
func TestEveryOutageReachesTheTerminal(t *testing.T) {
	programs := slices.DeleteFunc(givenPrograms(t), func(path string) bool { return filepath.Base(path) == "helm" })
	t.Parallel()
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			well := newScene(t, true)
			cfg := testdaemon.Configuration(well.Servers)
			if outage.edit != nil {
				testdaemon.EditRest(outage.edit)(cfg)
			}
			options := daemon.Options{Log: zap.NewNop()}
			if outage.dial != nil {
				options.Dial = func(context.Context, string, string) (net.Conn, error) {
					return nil, &net.OpError{Op: "dial", Net: "tcp", Err: outage.dial}
				}
			}
			d, err := daemon.New(cfg, options)
			check(t, err)
			check(t, d.Start(t.Context()))
			defer testdaemon.Stop(t, d)
			server := "http://" + d.Addr("proxy").String()

			var running sync.WaitGroup
			defer running.Wait()
			for _, kubectl := range programs {
				warm := t.TempDir()
				check(t, well.prints(kubectl, warm, "get pods -o name", "pod/p"))
				check(t, os.Rename(cacheOf(warm, well.server), cacheOf(warm, server)))
				for cache, home := range map[string]string{"an empty": t.TempDir(), "a warm": warm} {
					running.Go(func() {
						last, err := lastLineOfFailure(t.Context(), kubectl, home, server)
						if err != nil || !strings.HasPrefix(last, "Error from server") || !regexp.MustCompile(outage.want).MatchString(last) {
							t.Errorf("%s with %s cache: %v; its last line is %q, want an error with %q", kubectl, cache, err, last, outage.want)
						}
						t.Logf("%s with %s cache: %s", kubectl, cache, last)
					})
				}
			}
		})
	}
}

// cacheOf returns the folder in which kubectl keeps the discovery of a server.
func cacheOf(home, server string) string {
	return filepath.Join(home, ".kube/cache/discovery", strings.ReplaceAll(strings.TrimPrefix(server, "http://"), ":", "_"))
}

func lastLineOfFailure(ctx context.Context, kubectl, home, server string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, kubectl, "--server="+server, "get", "pods")
	cmd.Env = []string{"HOME=" + home}
	out, err := cmd.CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if cmd.ProcessState.ExitCode() != 1 {
		return lines[len(lines)-1], fmt.Errorf("it has not exited with 1: %w", err)
	}
	return lines[len(lines)-1], nil
}
