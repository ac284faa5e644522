package config

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
)

// teams returns n clients with people. Each has a cluster with a listener, and passes on the groups in allow.
func teams(n int, allow string, change func(c *Client)) *Configuration {
	c := new(Configuration)
	for i := range n {
		name := fmt.Sprint("team-", i)
		g := Grant{Cluster: name}
		g.Impersonate.User = "{person}"
		g.Impersonate.GroupsFrom = &auth.GroupsFrom{Allow: []string{allow}}
		match := identify.Match{OIDC: &identify.OIDCMatch{Issuer: "https://login.example.org", Claim: "groups", Value: name}}
		client := Client{Name: name, People: &identify.People{}, Match: []identify.Match{match}, Grants: []Grant{g}}
		change(&client)
		c.Clients = append(c.Clients, client)
		c.Listeners = append(c.Listeners, Listener{
			Name: name, Cluster: name, Address: fmt.Sprint("127.0.0.1:", 1+i), Mode: Shared, Identify: []identify.Method{identify.OIDC},
		})
	}
	return c
}

func atOneCluster(c *Client) { c.Grants[0].Cluster = "team-0" }

func TestTheAllocationsOfChecksGrowLinearly(t *testing.T) {
	warnings := func(c *Configuration) { c.Warnings(time.Time{}) }
	for name, c := range map[string]struct {
		allow  string
		change func(*Client)
		check  func(*Configuration)
	}{
		"teams hide each other's clusters": {"team-*", func(*Client) {}, func(c *Configuration) { c.hidingWarnings() }},
		"no team passes its group on":      {"staff", atOneCluster, func(c *Configuration) { c.groupWarnings() }},
		"each cluster has a listener":      {"team-*", atOneCluster, warnings},
		"each listener has a port":         {"team-*", atOneCluster, func(c *Configuration) { c.checkCollisions(new(problems)) }},
	} {
		allocated := func(n int) uint64 {
			cfg := teams(n, c.allow, c.change)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			c.check(cfg)
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if small, large := allocated(40), allocated(400); large > 20*small {
			t.Errorf("%s: 40 teams allocate %d bytes, and 400 teams %d", name, small, large)
		}
	}
}

// A search allocates nothing. But if a check searched all clients for each client, it would take
// 20 billion steps here, and would not end in time.
func TestChecksDoNotSearchAllClientsForEachClient(t *testing.T) {
	const n = 200_000
	c := teams(1, "team-*", func(c *Client) { c.FallThrough = true })
	client := c.Clients[0]
	c.Clients = make([]Client, n)
	for i := range c.Clients {
		client.Name = strconv.Itoa(i)
		c.Clients[i] = client
	}
	checks := map[string]func(){
		"approvers":  func() { c.Identities() },
		"user names": func() { c.userNameWarnings() },
		"people":     func() { c.validatePeople(new(problems)) },
	}
	done := make(chan string, len(checks))
	for name, check := range checks {
		go func() {
			check()
			done <- name
		}()
	}
	timeout := time.After(time.Minute)
	for len(checks) > 0 {
		select {
		case name := <-done:
			delete(checks, name)
		case <-timeout:
			t.Fatalf("these checks have not ended: %v", checks)
		}
	}
}
