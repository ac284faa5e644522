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

// packagedLogs is where the packages' logrotate takes *.jsonl, also from each subdirectory.
const packagedLogs = "/var/log/kuberelay"

// recordingWarnings names what lets a shell go without a record, or weakens the record. Ways
// that nearly every policy leaves open, such as creating a pod, are left to docs/recordings.md.
func (c *Configuration) recordingWarnings() (w []string) {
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
	w = c.waysAroundRecords()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; clusters[l.Cluster] && l.Mode == Single && passesShells(l.Filter) {
			w = append(w, fmt.Sprintf("listener %q: exec sessions through it at cluster %q are not recorded: keep exec and attach in filter.rejectPaths", l.Name, l.Cluster))
		}
	}
	if c.Recording.OnFailure == recording.OnFailureIgnore {
		w = append(w, "recording.onFailure is ignore: whoever fills the disk or maxSessionBytes goes on without a record")
	}
	if age := c.Recording.MaxAge; age > 0 && age < 24*time.Hour {
		w = append(w, fmt.Sprintf("recording.maxAge is %s, so recordings are removed within a day: m means minutes, and 90 days are 2160h", message.Duration(age)))
	}
	// Retention frees a twentieth more than it must.
	if session, total := c.Recording.Limits(); c.Recording.MinAge == 0 && session >= total-total/20 {
		w = append(w, fmt.Sprintf("one exec session can displace all other recordings, as recording.maxSessionBytes is %d and maxTotalBytes %d: lower maxSessionBytes, or set minAge", session, total))
	}
	if c.Audit.File == "" || c.Audit.Level == audit.LevelNone {
		w = append(w, "without an audit log, nothing outside recording.directory has the recordings' hashes, so whoever can write there can change them unnoticed: set audit.file, with a level other than None")
	}
	if strings.TrimRight(c.Recording.Directory, "/") == packagedLogs {
		w = append(w, "recording.directory is "+packagedLogs+", where logrotate would take the index of recordings for audit logs: use "+packagedLogs+"/sessions")
	}
	return w
}

// waysAroundRecords has one warning for each way, with the clients that can take it.
func (c *Configuration) waysAroundRecords() (w []string) {
	allowed := make(map[string]shellRights, len(c.Policies))
	for _, p := range c.Policies {
		allowed[p.Name] = shellRightsOf(p)
	}
	clients := map[string][]string{} // by way
	for i := range c.Clients {
		client := &c.Clients[i]
		for j := range client.Grants {
			for _, way := range c.waysAround(client, &client.Grants[j], allowed[client.Grants[j].Policy]) {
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

// waysAround returns the ways that a grant opens. An ordinary grant without record opens none,
// whatever can be requested besides: its shells were never meant to be recorded.
func (c *Configuration) waysAround(client *Client, g *Grant, rights shellRights) (ways []string) {
	if !g.Record && !slices.ContainsFunc(client.Grants, func(ordinary Grant) bool {
		return ordinary.Record && ordinary.OnRequest == nil && ordinary.Cluster == g.Cluster
	}) {
		return nil
	}
	if !g.Record && rights.shells {
		ways = append(ways, fmt.Sprintf("policy %q, on request at cluster %q, allows exec or attach: add record: true to that grant", g.Policy, g.Cluster))
	}
	if len(rights.around) > 0 {
		ways = append(ways, fmt.Sprintf("policy %q allows %s: remove that from its rules, or add except: [{resources: [%s]}]",
			g.Policy, strings.Join(rights.around, " and "), strings.Join(rights.around, ", ")))
	}
	if c.caller(g.Credential) {
		ways = append(ways, fmt.Sprintf("credential %q is their own token, which cluster %q also accepts %s: use a credential that impersonates them",
			g.Credential, g.Cluster, c.otherEntrances(g.Cluster)))
	}
	return ways
}

// otherEntrances says where a cluster takes a token without a shared listener.
func (c *Configuration) otherEntrances(cluster string) string {
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Cluster == cluster && l.Mode.Passes() {
			return fmt.Sprintf("directly and through listener %q", l.Name)
		}
	}
	return "directly"
}

// shellRights is what a policy allows, in any namespace or for any name, that leads to a shell.
type shellRights struct {
	shells bool     // exec or attach
	around []string // the kubelet's own exec, and tokens that the API server takes directly
}

func shellRightsOf(config policy.Config) (rights shellRights) {
	compiled, err := policy.Compile(config)
	if err != nil {
		return rights // a problem, not a warning
	}
	creates := func(resource string, namespaced bool) bool {
		return slices.ContainsFunc(config.Rules, func(r policy.Rule) bool {
			namespace := ""
			if namespaced && len(r.Namespaces) > 0 {
				namespace = r.Namespaces[0]
			}
			return compiled.Holds(namespace, policy.Rule{
				Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{resource},
				ResourceNames: r.ResourceNames[:min(1, len(r.ResourceNames))],
			})
		})
	}
	rights.shells = creates("pods/exec", true) || creates("pods/attach", true)
	if creates("nodes/proxy", false) {
		rights.around = append(rights.around, "nodes/proxy")
	}
	if creates("serviceaccounts/token", true) {
		rights.around = append(rights.around, "serviceaccounts/token")
	}
	return rights
}

// passesShells reports whether a single listener's filter lets exec or attach through.
func passesShells(config filter.Config) bool {
	const pod = "/api/v1/namespaces/default/pods/web/"
	f, err := filter.New(config)
	return err == nil && slices.ContainsFunc([]string{pod + "exec", pod + "attach"}, func(path string) bool {
		return f.Broken("GET", path, "") != filter.Path
	})
}
