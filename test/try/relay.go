package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// relay is a kuberelay process.
type relay struct{ url, admin string }

// The usual addresses. Other ports are chosen if these are in use.
const (
	usualAddress = "127.0.0.1:8001"
	usualAdmin   = "127.0.0.1:9801"
)

// relayCommand makes this program kuberelay.
const relayCommand = "proxy"

func startRelay(t testing.TB, servers []*fakeapi.Server) *relay {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	admin, port := free(t, usualAdmin), strings.TrimPrefix(free(t, usualAddress), "127.0.0.1:")
	cmd := exec.Command(program, relayCommand, "--kubeconfig="+servers[0].Kubeconfig("a-token"), "--port="+port, "--admin-address="+admin, "--log-level=error")
	cmd.Env = append(os.Environ(), "KUBECONFIG=")
	cmd.Stderr = os.Stderr
	p, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Stop(time.Minute) }) // Ctrl-C may have ended it
	address, err := p.Address(t.Context(), launch.Proxy)
	if err != nil {
		t.Fatalf("kuberelay does not start: %v", err)
	}
	return &relay{"http://" + address, "http://" + admin}
}

func free(t testing.TB, preferred string) string {
	address, err := launch.FreeAddress(preferred)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// watch watches all pods until ctx ends.
func (r *relay) watch(ctx context.Context, t testing.TB) <-chan fakeapi.PodEvent {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url+"/api/v1/pods?watch=true&resourceVersion=100", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		t.Fatal(fmt.Errorf("a watch through kuberelay: %s", resp.Status))
	}
	events := make(chan fakeapi.PodEvent)
	go func() {
		defer close(events)
		defer resp.Body.Close()
		for in := json.NewDecoder(resp.Body); ; {
			e, err := fakeapi.ReadPodEvent(in)
			if err != nil {
				return
			}
			select {
			case events <- e:
			case <-ctx.Done():
				return
			}
		}
	}()
	return events
}
