package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// This file reports the tokens and credentials that a renewal does not replace.

// warnOfTokens says which tokens expire, when there is no kubeconfig to renew them with.
func (r *renewal) warnOfTokens(ctx context.Context) {
	for i := range r.cfg.Clusters {
		if c := healthCredential(&r.cfg.Clusters[i]); c != nil && !c.Expires().IsZero() {
			r.warn("%s %s: to replace it too, add --kubeconfig", r.cfg.Clusters[i].Kubeconfig.Path, describeExpiry(c.Expires()))
		}
	}
	for _, path := range tokenFiles(r.cfg) {
		t, _ := r.readTokenFile(ctx, path) // kuberelay check reports a file that cannot be read
		if c := t.claims(); c.Expiry != 0 {
			r.warn("%s %s: to renew it too, add --kubeconfig with an administrator's kubeconfig",
				t.name(), describeExpiry(c.expires()))
		}
	}
}

// warnOfOtherCredentials names a cluster's credentials that only their owners can renew.
func (r *renewal) warnOfOtherCredentials(cluster string) {
	var names []string
	for i := range r.cfg.Credentials {
		c := &r.cfg.Credentials[i]
		static := c.TokenFile == "" && c.ServiceAccountToken == nil && c.Exec == nil && !c.Caller
		if static && anyGrant(r.cfg, func(g config.Grant) bool { return g.Cluster == cluster && g.Credential == c.Name }) {
			names = append(names, c.Name)
		}
	}
	if len(names) > 0 {
		r.warn("these credentials are not kuberelay's own, and are kept: %s. After a rotation, replace their files, "+
			"or run kuberelay users add --replace", message.List(names))
	}
}

// failIfUnusable reports a cluster's token that names none of its service accounts. If it works, it is the operator's.
func (r *renewal) failIfUnusable(ctx context.Context, t tokenFile, of *config.Cluster, server *api.Cluster) {
	remedy := "write a valid token to that file"
	if _, generated := clusterFiles(r.dir, of.Name); t.path == generated {
		remedy = "to get a new one, run kuberelay clusters add " + of.Name + " --replace with the same --kubeconfig"
	}
	switch {
	case t.content == nil && t.source == "":
		r.failForSystemd(t, "cannot be read while the service is stopped")
	case len(bytes.TrimSpace(t.content)) == 0:
		r.fail("%s is missing or empty: %s", t.name(), remedy)
	case errors.Is(refusalOf(ctx, server, t.content), errTokenRefused):
		r.fail("%s is refused by the cluster, and names none of its service accounts: %s", t.name(), remedy)
	default:
		r.warn("%s is not the token of a service account in the administrator's cluster, and is kept", t.name())
	}
}

// failForSystemd reports a token that systemd loads from an unknown file.
func (r *renewal) failForSystemd(t tokenFile, state string) {
	r.fail("%s %s, and systemd does not load it from %s: replace it at its source, and run %s "+
		"(docs/install.md#pass-secrets-as-systemd-credentials)",
		t.path, state, filepath.Join(r.dir, "secrets"), t.restartCommand())
}

// keepToken reports a token of a service account that is not kuberelay's, or whose file is unknown.
func (r *renewal) keepToken(c *cluster, t tokenFile, refused bool) {
	old := t.claims()
	state := describeExpiry(old.expires())
	if refused {
		state = "is refused by the cluster"
	}
	flags := "--kubeconfig=ADMIN"
	if r.Context != "" {
		flags += " --context=" + message.ShellWord(r.Context)
	}
	request := fmt.Sprintf("kubectl %s create token %s --namespace=%s --duration=8760h", flags, c.ServiceAccount, c.Namespace)
	const foreign = "%s %s, and is kept, because the service account %s/%s is not kuberelay's"
	switch {
	case !c.foreign && old.Expiry == 0 && !refused:
		r.warn("%s does not expire, and is kept: after a rotation of the signing key, replace it yourself", t.path)
	case !c.foreign:
		r.failForSystemd(t, state)
	case t.source == "":
		r.warn(foreign, t.path, state, c.Namespace, c.ServiceAccount)
	default:
		replace := fmt.Sprintf(`token=$(%s) && echo "$token" > %s`, request, message.ShellWord(t.source))
		if restart := t.restartCommand(); restart != "" {
			replace += " && " + restart
		}
		r.warn(foreign+". To replace it: %s", t.source, state, c.Namespace, c.ServiceAccount, replace)
	}
}
