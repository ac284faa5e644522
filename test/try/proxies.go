package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	kubectl "k8s.io/kubectl/pkg/proxy"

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

// actAsProxy does not return if the arguments name one of the proxies.
func actAsProxy() {
	switch {
	case len(os.Args) > 1 && os.Args[1] == relayCommand:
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

// startRelay returns the URLs of kuberelay and of its status page, once it has found all servers.
func startRelay(t testing.TB, kubeconfig string, servers int) (url, admin string) {
	admin, port := free(t, usualAdmin), strings.TrimPrefix(free(t, usualAddress), "127.0.0.1:")
	url = startProxy(t, relayCommand, "--kubeconfig="+kubeconfig, "--port="+port, "--admin-address="+admin, "--log-level=error")
	admin = "http://" + admin
	for deadline := time.Now().Add(time.Minute); readyServers(admin) < servers; time.Sleep(20 * time.Millisecond) {
		if t.Context().Err() != nil || time.Now().After(deadline) {
			t.Fatalf("kuberelay has not found all %d API servers", servers)
		}
	}
	return url, admin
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

// readyServers returns the number of API servers that kuberelay's status has as READY.
func readyServers(admin string) int {
	resp, err := http.Get(admin + "/api/v1/status")
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	type server struct{ State string }
	var status struct {
		Clusters []struct{ Upstreams []server }
	}
	if json.NewDecoder(resp.Body).Decode(&status) != nil || len(status.Clusters) == 0 {
		return 0
	}
	return len(slices.DeleteFunc(status.Clusters[0].Upstreams, func(s server) bool { return s.State != "READY" }))
}
