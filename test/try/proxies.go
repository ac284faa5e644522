package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	kubectl "k8s.io/kubectl/pkg/proxy"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// kuberelay's usual addresses. Other ports are chosen if these are in use.
const (
	usualAddress = "127.0.0.1:8001"
	usualAdmin   = "127.0.0.1:9801"
)

// The first arguments with which this program runs itself as one of the proxies.
const (
	relayCommand   = "proxy"
	kubectlCommand = "kubectl-proxy"
)

// actAsProxy does not return if the arguments name kubectl proxy or a command of kuberelay.
func actAsProxy() {
	switch {
	case len(os.Args) > 1 && os.Args[1] != kubectlCommand && !strings.HasPrefix(os.Args[1], "-"):
		os.Exit(cli.Run(os.Args, os.Stdout, os.Stderr))
	case len(os.Args) > 2 && os.Args[1] == kubectlCommand:
		fmt.Fprintln(os.Stderr, kubectlProxy(os.Args[2]))
		os.Exit(1)
	}
}

// kubectlProxy serves with kubectl's own code, so that kubectl need not be installed.
func kubectlProxy(kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	server, err := kubectl.NewServer("", "/", "/static/", &kubectl.FilterServer{
		AcceptPaths: kubectl.MakeRegexpArrayOrDie(kubectl.DefaultPathAcceptRE),
		AcceptHosts: kubectl.MakeRegexpArrayOrDie(kubectl.DefaultHostAcceptRE),
		RejectPaths: kubectl.MakeRegexpArrayOrDie(kubectl.DefaultPathRejectRE),
	}, config, 0, false)
	if err != nil {
		return err
	}
	listener, err := server.Listen("127.0.0.1", 0)
	if err != nil {
		return err
	}
	fmt.Println("Starting to serve on", listener.Addr())
	return server.ServeOnListener(listener)
}

// relay is a running kuberelay.
type relay struct{ url, admin string }

// startRelay starts kuberelay proxy, and waits until it has found all servers.
func startRelay(t testing.TB, kubeconfig string, servers int) relay {
	address, port := free(t, usualAdmin), strings.TrimPrefix(free(t, usualAddress), "127.0.0.1:")
	r := relay{admin: "http://" + address}
	r.url = startProxy(t, relayCommand, "--kubeconfig="+kubeconfig, "--port="+port, "--admin-address="+address, "--log-level=error")
	await(t, "kuberelay proxy has not found all API servers", func() bool { return r.readyServers() == servers })
	return r
}

// await polls a condition. It fails with the given text after a minute.
func await(t testing.TB, failure string, done func() bool) {
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if t.Context().Err() != nil || time.Now().After(deadline) {
			t.Fatal(failure)
		}
	}
}

// startProxy runs this program with the arguments, and returns the URL at which it serves.
func startProxy(t testing.TB, args ...string) (url string) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG=", "XDG_CACHE_HOME="+t.TempDir())
	p, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Stop(time.Minute) }) // Ctrl-C may have ended it
	address, err := p.Address(t.Context(), launch.Proxy)
	if err != nil {
		t.Fatalf("%s does not start: %v\n%s", args[0], err, p.Stderr)
	}
	return "http://" + address
}

func free(t testing.TB, preferred string) string {
	address, err := launch.FreeAddress(preferred)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// status returns the zero value if kuberelay does not respond.
func (r relay) status() (s admin.Status) {
	if resp, err := http.Get(r.admin + "/api/v1/status"); err == nil {
		_ = json.NewDecoder(resp.Body).Decode(&s)
		_ = resp.Body.Close()
	}
	return s
}

// servers returns the status of each API server, by address.
func (r relay) servers() map[string]admin.UpstreamStatus {
	all := map[string]admin.UpstreamStatus{}
	for _, c := range r.status().Clusters {
		for _, u := range c.Upstreams {
			all[u.ID] = u
		}
	}
	return all
}

func (r relay) readyServers() (n int) {
	for _, u := range r.servers() {
		if u.State == "READY" {
			n++
		}
	}
	return n
}
