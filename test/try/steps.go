package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// onePod is the path that the steps read.
const onePod = defaultPods + "/web-1"

// reads is how many requests a step sends.
const reads = 30

// demonstration has the steps with kuberelay serve. Each returns what it has observed, and whether that is what
// kuberelay promises.
type demonstration struct {
	*installation
	t       testing.TB
	servers []*fakeapi.Server
}

// showHosts runs the steps, and prints commands to try.
func showHosts(t testing.TB, c *cluster, out io.Writer) {
	d := demonstration{startHosts(t, c, out), t, c.servers}
	for _, s := range c.servers {
		servePod(s)
	}
	for _, step := range []struct {
		name string
		run  func() (string, bool)
	}{{"load balancing", d.balance}, {"circuit breaker", d.openBreaker}, {"credentials", d.inject}, {"gossip", d.revoke}} {
		observed, ok := step.run()
		if fmt.Fprintf(out, "%-17s%s\n", step.name, observed); !ok {
			t.Fatalf("%s has not worked", step.name)
		}
	}
	fmt.Fprintf(out, commands, d.hosts[0].admin, d.hosts[1].url+onePod, d.dir, tokenOf("alice"), tokenOf("bob"))
}

const commands = `
Both hosts keep running. In another terminal:

  curl -H 'Authorization: Bearer %[4]s' %[2]s
  curl -H 'Authorization: Bearer %[5]s' %[2]s
  %[3]s/kuberelay revoke bob --lift --config=%[3]s/host-1.yaml
  %[3]s/kuberelay status --config=%[3]s/host-1.yaml

The status page of host-1 is %[1]s/
Its metrics are at %[1]s/metrics
`

func servePod(s *fakeapi.Server) {
	s.Handle("GET "+onePod, fakeapi.JSON(http.StatusOK, map[string]any{
		"kind": "Pod", "apiVersion": "v1", "metadata": map[string]string{"name": "web-1", "namespace": "default"},
	}))
}

// read returns the status that a client gets at a host.
func (d demonstration) read(client string, host int) int {
	r, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, d.hosts[host].url+onePod, http.NoBody)
	if err != nil {
		d.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+tokenOf(client))
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// arrivals runs a func, and returns the reads that each server has received meanwhile.
func (d demonstration) arrivals(during func()) (at [3][]fakeapi.Request) {
	for _, s := range d.servers {
		s.Take()
	}
	during()
	for i, s := range d.servers {
		at[i] = s.Requests("GET " + onePod)
	}
	return at
}

// serverOf sends reads of a client, and returns the server that got most of them. A slow read may also go to another.
func (d demonstration) serverOf(client string) (server, got int) {
	for i, requests := range d.arrivals(func() {
		for range reads {
			d.read(client, 0)
		}
	}) {
		if len(requests) > got {
			server, got = i, len(requests)
		}
	}
	return server, got
}

func (d demonstration) balance() (string, bool) {
	var at [3]int
	stayed := true
	for i, client := range []string{"alice", "bob", "carol"} {
		server, got := d.serverOf(client)
		at[i], stayed = server+1, stayed && got == reads
	}
	return fmt.Sprintf("sticky, the default: alice's %d reads went to API server %d, bob's to %d, and carol's to %d", reads, at[0], at[1], at[2]),
		stayed && at[0] != at[1] && at[1] != at[2] && at[2] != at[0]
}

func (d demonstration) openBreaker() (string, bool) {
	server, _ := d.serverOf("alice")
	broken, failed, breaker := d.servers[server], 0, ""
	broken.Handle("GET "+onePod, fakeapi.Status(http.StatusInternalServerError, "InternalError", "cannot decode the object", 0))
	defer servePod(broken)
	at := d.arrivals(func() {
		for range reads {
			if d.read("alice", 0) != http.StatusOK {
				failed++
			}
			if breaker != "open" {
				breaker = d.hosts[0].servers()[broken.Addr].Breaker
			}
		}
	})
	return fmt.Sprintf("API server %d returned 500 to %d of alice's reads, and its breaker is %s; %d of %d reads failed",
		server+1, len(at[server]), breaker, failed, reads), breaker == "open" && failed == 0
}

func (d demonstration) inject() (string, bool) {
	sent := func(client string) (token string) {
		for _, requests := range d.arrivals(func() { d.read(client, 0) }) {
			for _, r := range requests {
				token = strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
			}
		}
		return token
	}
	alice, bob := sent("alice"), sent("bob")
	return fmt.Sprintf("the API server got the token %q for alice, and %q for bob", alice, bob),
		alice == credentialOf("alice") && bob == credentialOf("bob")
}

func (d demonstration) revoke() (string, bool) {
	before, after := d.read("bob", 1), 0
	d.run(d.t, "revoke", "bob", "--config="+d.path("host-1.yaml"))
	await(d.t, "host-2 has not learned of the revocation", func() bool {
		after = d.read("bob", 1)
		return after == http.StatusUnauthorized || after == http.StatusForbidden
	})
	return fmt.Sprintf("bob got %d at host-2, was revoked at host-1, and now gets %d at host-2", before, after),
		before == http.StatusOK && d.read("alice", 1) == http.StatusOK
}
