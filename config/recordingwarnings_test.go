package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
)

const recorded = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: prod, kubeconfig: {path: /k}}
credentials:
- {name: broker, tokenFile: /t}
policies:
- {name: ops, rules: [{verbs: [create], apiGroups: [""], resources: [pods/exec]}]}
clients:
- {name: alice, match: [{uid: 1}], grants: [{cluster: prod, credential: broker, impersonate: {user: alice}, policy: ops, record: true}]}
- {name: bob, match: [{uid: 2}], grants: [{cluster: prod, credential: broker, impersonate: {user: bob}, policy: ops, record: true}]}
- {name: job, match: [{uid: 3}], grants: [{cluster: prod, credential: broker, impersonate: {user: job}, policy: ops}]}
listeners:
- {name: team, address: "127.0.0.1:8001", mode: shared, cluster: prod, identify: [uid]}
audit: {file: /audit.jsonl}
recording: {directory: /sessions}
`

func TestWaysAroundARecordAreNamed(t *testing.T) {
	allow := func(resource string, narrow func(*policy.Rule)) func(*Configuration) {
		return func(c *Configuration) {
			rule := policy.Rule{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{resource}}
			narrow(&rule)
			c.Policies[0].Rules = append(c.Policies[0].Rules, rule)
		}
	}
	whole := func(*policy.Rule) {}
	request := func(c *Configuration, client int, resource string, record bool) {
		c.Policies = append(c.Policies, policy.Config{Name: "more", Rules: []policy.Rule{
			{Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{resource}, Namespaces: []string{"a"}},
		}})
		c.Clients[client].Grants = append(c.Clients[client].Grants, Grant{Cluster: "prod", Credential: "broker", Policy: "more", OnRequest: &OnRequest{}, Record: record})
	}
	single := func(cluster string, change func(*Listener)) func(*Configuration) {
		return func(c *Configuration) {
			l := DefaultListener("me", "unix:///s", cluster)
			change(&l)
			c.Listeners = append(c.Listeners, l)
		}
	}
	const (
		both     = "exec sessions of alice, bob can go unrecorded: "
		kubelet  = both + `policy "ops" allows nodes/proxy: remove that from its rules, or add except: [{resources: [nodes/proxy]}]`
		tokens   = both + `policy "ops" allows serviceaccounts/token: remove that from its rules, or add except: [{resources: [serviceaccounts/token]}]`
		listener = `listener "me": exec sessions through it at cluster "prod" are not recorded: keep exec and attach in filter.rejectPaths`
		unhashed = "without an audit log, nothing outside recording.directory has the recordings' hashes, so whoever can write there can change them unnoticed: set audit.file, with a level other than None"
	)
	for _, tc := range []struct {
		name   string
		change func(*Configuration)
		want   string
	}{
		{"exec alone", func(*Configuration) {}, ""},
		{"everything", allow("*", whole),
			both + `policy "ops" allows nodes/proxy and serviceaccounts/token: remove that from its rules, or add except: [{resources: [nodes/proxy, serviceaccounts/token]}]`},
		{"everything, with the exception that the warning advises", allow("*", func(r *policy.Rule) {
			r.Except = []policy.Exception{{Resources: []string{"nodes/proxy", "serviceaccounts/token"}}}
		}), ""},
		{"everything in a namespace, which has no nodes", allow("*", func(r *policy.Rule) { r.Namespaces = []string{"a"} }), tokens},
		{"the proxy of one node", allow("nodes/proxy", func(r *policy.Rule) { r.ResourceNames = []string{"n1"} }), kubelet},
		{"every proxy", allow("*/proxy", whole), kubelet},
		{"reading everything, which opens no proxy", allow("*", func(r *policy.Rule) { r.Verbs = []string{"get", "list"} }), ""},
		{"attach on request without record", func(c *Configuration) { request(c, 0, "pods/attach", false) },
			`exec sessions of alice can go unrecorded: policy "more", on request at cluster "prod", allows exec or attach: add record: true to that grant`},
		{"attach on request with record", func(c *Configuration) { request(c, 0, "pods/attach", true) }, ""},
		{"no shell on request", func(c *Configuration) { request(c, 0, "configmaps", false) }, ""},
		{"only what is requested is recorded", func(c *Configuration) { request(c, 2, "pods/exec", true) }, ""},
		{"their own tokens", func(c *Configuration) { c.Credentials[0].Caller = true },
			both + `credential "broker" is their own token, which cluster "prod" also accepts directly: use a credential that impersonates them`},
		{"their own tokens, and a listener that passes them on", func(c *Configuration) {
			c.Credentials[0].Caller = true
			c.Listeners = append(c.Listeners, Listener{Name: "raw", Mode: Passthrough, Cluster: "prod"})
		}, both + `credential "broker" is their own token, which cluster "prod" also accepts directly and through listener "raw": use a credential that impersonates them`},
		{"a single listener that refuses shells", single("prod", func(*Listener) {}), ""},
		{"one that passes attach", single("prod", func(l *Listener) { l.Filter.RejectPaths = []string{"/exec$"} }), listener},
		{"one without a filter", single("prod", func(l *Listener) { l.Filter.Disabled = true }), listener},
		{"one for another cluster", single("test", func(l *Listener) { l.Filter.Disabled = true }), ""},
		{"failures are ignored", func(c *Configuration) { c.Recording.OnFailure = "ignore" },
			"recording.onFailure is ignore: whoever fills the disk or maxSessionBytes goes on without a record"},
		{"minutes that were meant as months", func(c *Configuration) { c.Recording.MaxAge = 3 * time.Minute },
			"recording.maxAge is 3m, so recordings are removed within a day: m means minutes, and 90 days are 2160h"},
		{"a day", func(c *Configuration) { c.Recording.MaxAge = 24 * time.Hour }, ""},
		{"room for one shell", func(c *Configuration) { c.Recording.MaxTotalBytes = 1e9 },
			"one exec session can displace all other recordings, as recording.maxSessionBytes is 1073741824 and maxTotalBytes 1000000000: lower maxSessionBytes, or set minAge"},
		{"room for one shell, with minAge", func(c *Configuration) { c.Recording.MaxTotalBytes, c.Recording.MinAge = 1e9, time.Hour }, ""},
		{"room for ten shells", func(c *Configuration) { c.Recording.MaxTotalBytes, c.Recording.MaxSessionBytes = 1e9, 1e8 }, ""},
		{"no audit log", func(c *Configuration) { c.Audit.File = "" }, unhashed},
		{"an audit log that records nothing", func(c *Configuration) { c.Audit.Level = "None" }, unhashed},
		{"an index that logrotate would take", func(c *Configuration) { c.Recording.Directory = "/var/log/kuberelay/" },
			"recording.directory is /var/log/kuberelay, where logrotate would take the index of recordings for audit logs: use /var/log/kuberelay/sessions"},
		{"no grant records", func(c *Configuration) { c.Clients = c.Clients[2:] }, "recording is not used: no grant has record: true"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, err := Parse([]byte(recorded), "c.yaml")
			if err != nil {
				t.Fatal(err)
			}
			tc.change(c)
			var want []string
			if tc.want != "" {
				want = []string{tc.want}
			}
			if d := cmp.Diff(want, c.index().recordingWarnings()); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
			if tc.want != "" && !slices.Contains(c.Warnings(time.Now()), tc.want) {
				t.Error("Warnings lacks it")
			}
		})
	}
}

func TestARecordedGrantNeedsADirectory(t *testing.T) {
	_, err := Parse([]byte(strings.Replace(recorded, "recording: {directory: /sessions}", "", 1)), "config.yaml")
	if want := "config.yaml:10: clients[0].grants[0].record: needs a directory"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %s", err, want)
	}
}
