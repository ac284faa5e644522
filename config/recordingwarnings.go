package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// packagedLogs is the directory in which the packages' logrotate configuration rotates *.jsonl,
// including in its subdirectories.
const packagedLogs = "/var/log/kuberelay"

// recordingWarnings reports settings that let an exec session bypass or weaken recording. Bypasses
// that nearly every policy leaves open, such as creating a pod, are left to docs/recordings.md.
func (c *indexed) recordingWarnings() (w []string) {
	clusters := map[string]bool{} // with a recorded grant
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			if g.Record {
				clusters[g.Cluster] = true
			}
		}
	}
	switch {
	case len(clusters) == 0 && c.Recording.Directory != "":
		return []string{"recording is not used: no grant has record: true"}
	case len(clusters) == 0:
		return nil
	}
	w = c.bypassWarnings()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; clusters[l.Cluster] && l.Mode == Single && filterAllowsExec(l.Filter) {
			w = append(w, fmt.Sprintf("listener %q: exec sessions through it at cluster %q are not recorded: keep exec and attach in filter.rejectPaths",
				l.Name, l.Cluster))
		}
	}
	if c.Recording.OnFailure == recording.OnFailureIgnore {
		w = append(w, "recording.onFailure is ignore: whoever fills the disk or maxSessionBytes goes on without a record")
	}
	if age := c.Recording.MaxAge; age > 0 && age < 24*time.Hour {
		w = append(w, fmt.Sprintf("recording.maxAge is %s, so recordings are removed within a day: m means minutes, and 90 days are 2160h",
			message.Duration(age)))
	}
	// Retention frees an extra 5% of the total.
	if session, total := c.Recording.Limits(); c.Recording.MinAge == 0 && session >= total-total/20 {
		w = append(w, fmt.Sprintf("one exec session can displace all other recordings, as recording.maxSessionBytes is %d and maxTotalBytes %d: lower maxSessionBytes, or set minAge",
			session, total))
	}
	if c.Audit.File == "" || c.Audit.Level == audit.LevelNone {
		w = append(w,
			"without an audit log, nothing outside recording.directory has the recordings' hashes, so whoever can write there can change them unnoticed: set audit.file, with a level other than None")
	}
	if strings.TrimRight(c.Recording.Directory, "/") == packagedLogs {
		w = append(w, "recording.directory is "+packagedLogs+", where logrotate would take the index of recordings for audit logs: use "+packagedLogs+"/sessions")
	}
	return w
}

// bypassWarnings returns one warning for each way to bypass recording, with the clients that can use it.
func (c *indexed) bypassWarnings() (w []string) {
	allowed := make(map[string]execPermissions, len(c.Policies))
	for _, p := range c.Policies {
		allowed[p.Name] = execPermissionsOf(p)
	}
	clients := map[string][]string{} // by way
	for i := range c.Clients {
		client := &c.Clients[i]
		at := client.grantsByCluster()
		for j := range client.Grants {
			g := &client.Grants[j]
			for _, way := range c.recordingBypasses(g, at[g.Cluster], allowed[g.Policy]) {
				names := clients[way]
				if names == nil {
					w = append(w, way)
				}
				if names == nil || names[len(names)-1] != client.Name {
					clients[way] = append(names, client.Name)
				}
			}
		}
	}
	for i, way := range w {
		w[i] = "exec sessions of " + message.List(clients[way]) + " can go unrecorded: " + way
	}
	return w
}

// recordingBypasses returns the ways to avoid recording under a grant. It returns none for a permanent
// grant without record, even if the client can request a recorded grant: its sessions were never meant
// to be recorded.
func (c *indexed) recordingBypasses(g *Grant, atCluster clusterGrants, permissions execPermissions) (ways []string) {
	if !g.Record && !atCluster.recorded {
		return nil
	}
	if !g.Record && permissions.exec {
		ways = append(ways,
			fmt.Sprintf("policy %q, on request at cluster %q, allows exec or attach: add record: true to that grant",
				g.Policy, g.Cluster))
	}
	if len(permissions.bypasses) > 0 {
		ways = append(ways, fmt.Sprintf("policy %q allows %s: remove that from its rules, or add except: [{resources: [%s]}]",
			g.Policy, strings.Join(permissions.bypasses, " and "), strings.Join(permissions.bypasses, ", ")))
	}
	if c.isCallerCredential(g.Credential) {
		ways = append(ways,
			fmt.Sprintf("credential %q is their own token, which cluster %q also accepts %s: use a credential that impersonates them",
				g.Credential, g.Cluster, c.unrecordedRoutes(g.Cluster)))
	}
	return ways
}

// unrecordedRoutes describes how a token can reach a cluster without going through a shared listener.
func (c *Configuration) unrecordedRoutes(cluster string) string {
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Cluster == cluster && l.Mode.Passes() {
			return fmt.Sprintf("directly and through listener %q", l.Name)
		}
	}
	return "directly"
}

// execPermissions holds the permissions of a policy that can lead to an exec session, in any namespace
// or for any name.
type execPermissions struct {
	exec     bool     // exec or attach
	bypasses []string // resources that give access to the kubelet's exec, or to tokens that work without kuberelay
}

func execPermissionsOf(config policy.Config) (permissions execPermissions) {
	alone := make([]*policy.Policy, len(config.Rules)) // a policy for each rule
	for i := range config.Rules {
		var err error
		if alone[i], err = policy.Compile(policy.Config{Name: config.Name, Rules: config.Rules[i : i+1]}); err != nil {
			return permissions // reported by validatePolicies
		}
	}
	creates := func(resource string, namespaced bool) bool {
		for i, r := range config.Rules {
			namespace := ""
			if namespaced && len(r.Namespaces) > 0 {
				namespace = r.Namespaces[0]
			}
			needed := policy.Rule{
				Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{resource},
				ResourceNames: r.ResourceNames[:min(1, len(r.ResourceNames))],
			}
			if alone[i].Holds(namespace, needed) {
				return true
			}
		}
		return false
	}
	permissions.exec = creates("pods/exec", true) || creates("pods/attach", true)
	if creates("nodes/proxy", false) {
		permissions.bypasses = append(permissions.bypasses, "nodes/proxy")
	}
	if creates("serviceaccounts/token", true) {
		permissions.bypasses = append(permissions.bypasses, "serviceaccounts/token")
	}
	return permissions
}

// filterAllowsExec reports whether a single listener's filter lets exec or attach through.
func filterAllowsExec(config filter.Config) bool {
	const pod = "/api/v1/namespaces/default/pods/web/"
	f, err := filter.New(config)
	return err == nil && slices.ContainsFunc([]string{pod + "exec", pod + "attach"}, func(path string) bool {
		return f.Broken("GET", path, "") != filter.Path
	})
}
