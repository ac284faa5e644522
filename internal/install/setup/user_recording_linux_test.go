package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
)

func TestANewGrantIsRecordedIfAnotherAtItsClusterIs(t *testing.T) {
	const (
		plain     = "cluster: prod"
		recorded  = "cluster: prod, record: true"
		notifying = `cluster: prod, record: true, recordNotice: "\"{host}\" records: this"`
		notice    = `"bastion-1" records: this`
		onRequest = ", onRequest: {maxFor: 1h, approvals: 0}"
	)
	for name, c := range map[string]struct {
		others          []string
		record, warning bool
		notice          string
	}{
		"none is recorded":                {others: []string{plain, plain}},
		"all are recorded":                {others: []string{recorded, recorded}, record: true},
		"one is recorded":                 {others: []string{plain, recorded}, record: true, warning: true},
		"all have a notice":               {others: []string{notifying, notifying}, record: true, notice: notice},
		"one has a notice":                {others: []string{recorded, notifying}, record: true, notice: notice, warning: true},
		"only temporary access is":        {others: []string{plain, recorded + onRequest}},
		"all but temporary access are":    {others: []string{plain + onRequest, recorded}, record: true},
		"only another cluster's grant is": {others: []string{plain, "cluster: other, record: true"}},
	} {
		t.Run(name, func(t *testing.T) {
			path := configWithGrants(t, c.others)
			added := must(AddUser(t.Context(), UserOptions{Config: path, Cluster: "prod", Name: "ann", PrintRoles: noRoles}))
			cfg := added.Configuration
			g := cfg.Clients[findUser(cfg, "ann")].Grants[0]
			if g.Record != c.record || added.Record != c.record || g.RecordNotice != c.notice {
				t.Errorf("the grant is %+v, and the result has Record %t", g, added.Record)
			}
			if mentions(added.Warnings, "record") != c.warning {
				t.Errorf("warnings %q", added.Warnings)
			}
			if text, _, _ := configdir.ReadConfig(path); mentions(string(text), `bastion-1\" records`) {
				t.Errorf("this host's name has replaced the placeholder:\n%s", text)
			}
		})
	}
}

// configWithGrants writes a configuration with a client for each element of grants, which has fields in YAML.
// The client of init has only the cluster other.
func configWithGrants(t *testing.T, grants []string) (path string) {
	useNames(t)
	h := newHost(t)
	h.Host = "bastion-1"
	h.Users = []string{"alice"}
	r := must(h.run(t))
	var clients strings.Builder
	for i, fields := range grants {
		fmt.Fprintf(&clients, "- {name: c%d, match: [{uid: 6123%[1]d}], grants: "+
			"[{%s, credential: prod, impersonate: {user: c%[1]d}, policy: read-only}]}\n", i, fields)
	}
	edit(t, r.Config, `grants: [{cluster: "prod"`, `grants: [{cluster: "other"`)
	edit(t, r.Config, "\nclients:\n", "\nrecording: {directory: /var/log/kuberelay/sessions}\nclients:\n"+clients.String())
	edit(t, r.Config, "\nclusters:\n", "\nclusters:\n- {name: other, kubeconfig: {path: /other.kubeconfig}}\n")
	return r.Config
}
