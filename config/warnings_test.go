package config

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

const unrecorded = "single listeners do not authenticate clients, so requests through them are not in the audit log: me"

func TestConfigurationWarnings(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	uid := uint32(1001)
	for _, tc := range []struct {
		name   string
		change func(*Configuration)
		want   []string
	}{
		{"what is shared and complete", func(*Configuration) {}, nil},
		{"a single listener on loopback", func(c *Configuration) {
			c.Listeners = append(c.Listeners, DefaultListener("me", "localhost:8001", "prod"))
		}, []string{`listener "me": every user of this machine can reach localhost:8001 and use the credential in the kubeconfig of cluster "prod"`, unrecorded}},
		{"a single listener on the network", func(c *Configuration) {
			c.Listeners = append(c.Listeners, DefaultListener("me", ":8001", "prod"))
		}, []string{`listener "me": anyone who can reach :8001, from this machine or another, can use the credential in the kubeconfig of cluster "prod"`, unrecorded}},
		{"a single listener on an open socket", func(c *Configuration) {
			l := DefaultListener("me", "unix:///s", "prod")
			l.SocketMode = 0o666
			c.Listeners = append(c.Listeners, l)
		}, []string{`listener "me": every user of this machine can connect to its socket and use the credential in the kubeconfig of cluster "prod"`, unrecorded}},
		{"a single listener on a socket of one's own", func(c *Configuration) {
			l := DefaultListener("me", "unix:///s", "prod")
			l.SocketMode = 0o700
			c.Listeners = append(c.Listeners, l)
		}, []string{unrecorded}},
		{"a filter that lets more through", func(c *Configuration) {
			l := DefaultListener("me", "unix:///s", "prod")
			l.Filter.RejectPaths = nil
			c.Listeners = append(c.Listeners, l)
		}, []string{`listener "me": ` + filter.RelaxedWarning, unrecorded}},
		{"no filter", func(c *Configuration) {
			l := DefaultListener("me", "unix:///s", "prod")
			l.Filter.Disabled = true
			c.Listeners = append(c.Listeners, l)
		}, []string{`listener "me": ` + filter.DisabledWarning, unrecorded}},
		{"somebody whom no cluster restricts", func(c *Configuration) { c.Clients[0].Grants[0].Impersonate.Groups = []string{"system:masters"} },
			[]string{"clients in the group system:masters, which RBAC cannot restrict: alice"}},
		{"tokens over plain HTTP", func(c *Configuration) { c.Listeners[0].Identify = append(c.Listeners[0].Identify, identify.Bearer) },
			[]string{`listener "team": has no tls: kubectl sends no token to it, and other programs send theirs in clear text`}},
		{"clients without a grant", func(c *Configuration) {
			for name := range strings.SplitSeq("abcdefg", "") {
				c.Clients = append(c.Clients, Client{Name: name, Match: c.Clients[0].Match})
			}
		}, []string{"clients without a grant, which cannot do anything: a, b, c, d, e and 2 more"}},
		{"people who are all the same user", func(c *Configuration) {
			c.Clients[0].People = &identify.People{}
			c.Clients[0].Grants[0].Impersonate.User = "dev"
		}, []string{"everyone in client alice calls cluster prod as the same user: put {person} into impersonate.user"}},
		{"several such clients", func(c *Configuration) {
			c.Clients[0].People = &identify.People{}
			c.Clients[0].Grants[0].Impersonate.User = "dev"
			c.Clients = append(c.Clients, c.Clients[0])
			c.Clients[1].Name = "bob"
		}, []string{"everyone in client alice calls cluster prod as the same user: put {person} into impersonate.user; likewise, client bob calls cluster prod"}},
		{"a token that has expired, and no listener for it", func(c *Configuration) {
			c.Clients[0].Match = append(c.Clients[0].Match, identify.Match{TokenSHA256: "x", Expires: now})
		}, []string{"clients with an expired token: alice", "no listener authenticates clients by bearer, as these need: alice"}},
		{"things that are not used", func(c *Configuration) {
			c.Clusters = append(c.Clusters, Cluster{Name: "c"})
			c.Credentials = append(c.Credentials, c.Credentials[0])
			c.Credentials[1].Name = "d"
			c.Policies = append(c.Policies, c.Policies[0])
			c.Policies[1].Name = "e"
		}, []string{`cluster "c" is not used: no listener serves it, and no client has a grant for it`, `credential "d" is not used`, `policy "e" is not used`}},
		{"gossip that forgets", func(c *Configuration) { c.Gossip.SecretKeyFiles = []string{"/k"} }, []string{StatelessWarning}},
		{"gossip that does not", func(c *Configuration) { c.Gossip.SecretKeyFiles, c.StateFile = []string{"/k"}, "/s" }, nil},
		{"a webhook whose address is a secret", func(c *Configuration) {
			c.Webhook.URL = "https://hooks.example.org/services/canary"
		}, []string{"webhook is not used: no grant has onRequest", "webhook.url may be a secret, as it is at most chats, and others may read this file: put it into a file of its own, and set urlFile"}},
		{"an audit log that records nothing", func(c *Configuration) { c.Audit.Level = "None" }, []string{"audit.level is None: neither requests nor operators' actions are recorded, and onFailure has no effect"}},
		{"no audit", func(c *Configuration) { c.Audit.File = "" }, []string{"audit has no file: requests are not recorded"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, err := Parse([]byte(minimal), "c.yaml")
			if err != nil {
				t.Fatal(err)
			}
			c.Audit.File = "/a"
			c.Listeners, c.Clients = c.Listeners[1:], c.Clients[:1]
			c.Clients[0].Match = []identify.Match{{UID: &uid}}
			tc.change(c)
			if d := cmp.Diff(tc.want, c.Warnings(now)); d != "" {
				t.Errorf("Warnings() (-want +got):\n%s", d)
			}
		})
	}
}

func TestExampleWarnings(t *testing.T) {
	want := []string{`listener "me": every user of this machine can reach 127.0.0.1:8002 and use the credential in the kubeconfig of cluster "staging"`, unrecorded}
	if d := cmp.Diff(want, load(t).Warnings(time.Now())); d != "" {
		t.Errorf("Warnings() (-want +got):\n%s", d)
	}
}

func TestTokenOfAnotherCluster(t *testing.T) {
	c := load(t, replace(t, "{cluster: staging, credential: eks,", "{cluster: staging, credential: deployer,"))
	want := `credential "deployer" is a service account token of cluster "prod", but a grant uses it for cluster "staging", which does not accept it`
	if got := c.Warnings(time.Now()); len(got) != 4 || got[2] != want {
		t.Errorf("Warnings() = %q, want %q as the third", got, want)
	}
}
