package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// copySize is the size of the file that is copied.
const copySize = 300_000

// gatedPod runs commands that begin at once, and finish only when the file POD.gate exists. Its container, which is
// for an attach, then ends when POD.exit exists.
const gatedPod = `gate="until [ -e /share/$(hostname).gate ]"
echo "$gate; do echo row; sleep .5; done; echo end" >/tmp/rows
tar=$(which tar); rm $tar
cat >$tar <<EOF
#!/bin/sh
case \$1 in
-x*) echo >\$4/begun; $gate; do sleep .5; done; exec busybox tar "\$@" ;;
*) busybox tar "\$@" | { dd bs=1024 count=100 2>/dev/null; $gate; do sleep .5; done; cat; } ;;
esac
EOF
chmod +x $tar
echo >/share/$(hostname).ready
sh /tmp/rows
until [ -e /share/$(hostname).exit ]; do sleep .5; done`

// buildExecClient builds testdata/execclient into dir.
func buildExecClient(ctx context.Context, dir string) error {
	cmd := exec.CommandContext(ctx, "go", "-C", "../../..", "build", "-ldflags=-w", "-o", filepath.Join(dir, "execclient"),
		"test/lab/nodetest/testdata/execclient/main.go")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build execclient: %w\n%s", err, out)
	}
	return nil
}

// gatedClient is a client of a gatedPod.
type gatedClient struct {
	name, verb string
	spdy       bool
	cmd        *exec.Cmd
	stderr     bytes.Buffer
	exited     chan struct{}
	begun      string // a file that has data once the command runs
	result     string // the file that gets the output or the copy
}

var gatedVerbs = []string{"kubectl exec", "kubectl attach", "kubectl cp from", "kubectl cp to", "client-go exec", "client-go attach"}

func startGatedClient(t *testing.T, r route, pod, verb string, spdy bool) *gatedClient {
	dir, err := os.MkdirTemp(cluster.Node.Share, "client")
	check(t, err)
	c := &gatedClient{verb: verb, spdy: spdy, begun: dir + "/result", result: dir + "/result"}
	c.name = fmt.Sprintf("%s over %s through %s", verb, map[bool]string{true: "SPDY", false: "WebSocket"}[spdy], r.name)
	clientGo := func(path string) *exec.Cmd {
		program := []string{filepath.Join(os.TempDir(), "execclient"), fmt.Sprint("--spdy=", spdy)}
		return command(t, slices.Concat(program, r.flags, []string{"/api/v1/namespaces/default/pods/" + pod + path})...)
	}
	switch verb {
	case "kubectl exec":
		c.cmd = r.kubectl(t, "-v=6", "exec", pod, "--", "sh", "/tmp/rows")
	case "kubectl attach":
		c.cmd = r.kubectl(t, "-v=6", "attach", "--quiet", pod)
	case "kubectl cp from":
		c.cmd = r.kubectl(t, "-v=6", "cp", pod+":/share/original", c.result)
	case "kubectl cp to":
		c.cmd = r.kubectl(t, "-v=6", "cp", shared("original"), pod+":/share/"+filepath.Base(dir)+"/result")
		c.begun = dir + "/begun"
	case "client-go exec":
		c.cmd = clientGo("/exec?stdout=true&stderr=true&command=sh&command=/tmp/rows")
	case "client-go attach":
		c.cmd = clientGo("/attach?stdout=true&stderr=true")
	}
	if spdy {
		c.cmd.Env = append(c.cmd.Env, overSPDY)
	}
	c.cmd.Stdout = &c.stderr // kubectl cp prints the container's stderr there
	if !c.copies() {
		output, err := os.Create(c.result)
		check(t, err)
		defer output.Close()
		c.cmd.Stdout = output
	}
	c.cmd.Stderr = &c.stderr
	check(t, c.cmd.Start())
	c.exited = make(chan struct{})
	go func() {
		defer close(c.exited)
		c.cmd.Wait()
	}()
	return c
}

func (c *gatedClient) awaitBegin(t *testing.T) {
	eventually(t, c.name+" has begun", func() bool {
		select {
		case <-c.exited:
			t.Fatalf("%s has ended early:\n%s", c.name, &c.stderr)
		default:
		}
		return sizeOf(c.begun) > 0
	})
}

func (c *gatedClient) copies() bool { return strings.Contains(c.verb, " cp ") }

// switched finds the method of the upgrade in kubectl's log.
var switched = regexp.MustCompile(`verb="(\w+)".* status="101 `)

// wait returns the client's exit code, and whether it has the whole result. It also checks the protocol, since kubectl
// may fall back to SPDY, or ignore overSPDY.
func (c *gatedClient) wait(t *testing.T) (code int, whole bool) {
	defer context.AfterFunc(step(t), func() { c.cmd.Process.Kill() })()
	<-c.exited
	code = c.cmd.ProcessState.ExitCode()
	want := map[bool]string{true: "POST", false: "GET"}[c.spdy]
	if got := switched.FindStringSubmatch(c.stderr.String()); strings.HasPrefix(c.verb, "kubectl") && (got == nil || got[1] != want) {
		t.Errorf("%s did not upgrade with %s:\n%s", c.name, want, &c.stderr)
	}
	if c.copies() {
		return code, sizeOf(c.result) == copySize
	}
	return code, strings.HasSuffix(read(t, c.result), "row\nend\n")
}

// startGatedClients starts a pod, and returns once each kind of client runs on each route.
func startGatedClients(t *testing.T, pod string, routes []route) (clients []*gatedClient) {
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: pod, Script: gatedPod}))
	t.Cleanup(func() {
		check(t, os.WriteFile(shared(pod+".gate"), nil, 0o600))
		check(t, os.WriteFile(shared(pod+".exit"), nil, 0o600))
	})
	eventually(t, "the pod has its commands", func() bool { return sizeOf(shared(pod+".ready")) > 0 })
	for _, r := range routes {
		for _, verb := range gatedVerbs {
			pair := []*gatedClient{startGatedClient(t, r, pod, verb, false), startGatedClient(t, r, pod, verb, true)}
			for _, c := range pair {
				c.awaitBegin(t)
			}
			clients = append(clients, pair...)
		}
	}
	return clients
}

// gatedRoutes starts two hosts, one of which records, and in the long form a proxy.
func gatedRoutes(t *testing.T) []route {
	const config = "gracePeriod: 2s\ndefaultLimits: {maxUpgrades: 20}"
	recording := startHost(t, "127.0.0.1:8451", config, true)
	recording.name = "a host that records"
	routes := []route{recording, startHost(t, "127.0.0.1:8452", config, false)}
	if !testing.Short() {
		routes = append(routes, proxy(t, "--grace-period=2s"))
	}
	return routes
}

// This test is not parallel, since it kills the API servers.
func TestOnlyAFinishedCommandExitsWith0(t *testing.T) {
	check(t, os.WriteFile(shared("original"), make([]byte, copySize), 0o600))
	t.Run("finished", func(t *testing.T) {
		clients := startGatedClients(t, "finished", gatedRoutes(t))
		for _, file := range []string{"finished.gate", "finished.exit"} {
			check(t, os.WriteFile(shared(file), nil, 0o600))
			for _, c := range clients {
				if strings.HasSuffix(c.verb, "attach") != (file == "finished.exit") {
					continue
				}
				if code, whole := c.wait(t); code != 0 || !whole {
					t.Errorf("%s: exit code %d, the whole result: %t\n%s", c.name, code, whole, &c.stderr)
				}
			}
		}
	})

	signal := func(s syscall.Signal) func(*testing.T, []route) {
		return func(t *testing.T, routes []route) {
			for _, r := range routes {
				check(t, r.kuberelay.Signal(s))
			}
		}
	}
	const stopped, revoked, lost = "kuberelay is shutting down", "the client was revoked", "kuberelay has ended the exec session"
	for _, tc := range []struct {
		name                    string
		cut                     func(*testing.T, []route)
		overWebSocket, overSPDY string // what the client says
	}{
		{"stop", signal(syscall.SIGTERM), stopped, stopped},
		{"kill", signal(syscall.SIGKILL), "close 1006 (abnormal closure)", `error stream protocol error: unexpected end of JSON input in " "`},
		{"revocation", revokeAnn, revoked, revoked},
		{"dying-api-server", killAPIServers, lost, lost},
	} {
		t.Run(tc.name, func(t *testing.T) {
			routes := gatedRoutes(t)
			if tc.name == "revocation" {
				routes = routes[:2] // a proxy has no clients to revoke
			}
			clients := startGatedClients(t, tc.name, routes)
			tc.cut(t, routes)
			for _, c := range clients {
				want := map[bool]string{true: tc.overSPDY, false: tc.overWebSocket}[c.spdy]
				code, whole := c.wait(t)
				lines := strings.Split(strings.TrimSpace(c.stderr.String()), "\n")
				t.Logf("%s: exit code %d: %s", c.name, code, lines[len(lines)-1])
				if code != 1 || whole || !strings.Contains(c.stderr.String(), want) {
					t.Errorf("%s: exit code %d, the whole result: %t; want 1, a part, and %q", c.name, code, whole, want)
				}
			}
		})
	}
}

func revokeAnn(t *testing.T, hosts []route) {
	for _, host := range hosts {
		host.operate(t, 0, "revoke", "ann")
	}
}

// killAPIServers kills all servers, since a session may use any of them. They start again when the test ends.
func killAPIServers(t *testing.T, _ []route) {
	for _, s := range cluster.Servers {
		check(t, s.Kill())
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
			defer cancel()
			check(t, s.Start(ctx))
		})
	}
}
