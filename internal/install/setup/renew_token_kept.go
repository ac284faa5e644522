package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// This file reports the tokens and credentials that a renewal does not replace.

// warnOfTokens says which tokens expire, when there is no kubeconfig to renew them with.
func (r *renewal) warnOfTokens(ctx context.Context) {
	for i := range r.cfg.Clusters {
		if c := configdir.HealthCredential(&r.cfg.Clusters[i]); c != nil && !c.Expires().IsZero() {
			r.warn("%s %s: to replace it too, add --kubeconfig", r.cfg.Clusters[i].Kubeconfig.Path, describeExpiry(c.Expires()))
		}
	}
	for _, path := range configdir.TokenFiles(r.cfg) {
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

const notOfCluster = "%s is not the token of a service account in the administrator's cluster, and is kept"

// failIfRebuilt reports a token of a service account that the administrator's cluster does not have, although it has
// the same address and CA as the token's cluster. The token goes only to its own server.
func (r *renewal) failIfRebuilt(ctx context.Context, t tokenFile, of *config.Cluster) error {
	server, err := serverOf(of)
	if err != nil {
		return err
	}
	if errors.Is(refusalOf(ctx, server, t.content), errTokenRefused) {
		r.fail("%s is refused by its cluster: if that was rebuilt, run kuberelay clusters add %s --replace", t.name(), of.Name)
	} else {
		r.warn(notOfCluster, t.name())
	}
	return nil
}

// failIfUnusable reports a cluster's token that names no service account. If it works, it is the operator's.
func (r *renewal) failIfUnusable(ctx context.Context, t tokenFile, server *api.Cluster) {
	state := "is missing or empty"
	switch {
	case t.source == "" && len(bytes.TrimSpace(t.content)) == 0:
		r.failForSystemd(t, "is empty, or missing because the service is stopped")
		return
	case len(bytes.TrimSpace(t.content)) == 0:
	case errors.Is(refusalOf(ctx, server, t.content), errTokenRefused):
		state = "is refused by the cluster"
	default:
		r.warn(notOfCluster, t.name())
		return
	}
	namespace, account, named := strings.Cut(r.cfg.Installation, ".")
	if !named {
		namespace = "NAMESPACE"
		account = "NAME"
	}
	r.fail("%s %s, so its service account is unknown. If that is %s/%s, run this, and then renew again: %s",
		t.name(), state, namespace, account, r.commandToReplace(t, namespace, account))
}

// commandToReplace returns the shell command that writes a new token of a service account to a file.
func (r *renewal) commandToReplace(t tokenFile, namespace, account string) string {
	flags := "--kubeconfig=ADMIN"
	if r.Context != "" {
		flags += " --context=" + message.ShellWord(r.Context)
	}
	command := fmt.Sprintf(`token=$(kubectl %s create token %s --namespace=%s --duration=8760h) && echo "$token" > %s`,
		flags, account, namespace, message.ShellWord(t.name()))
	if restart := t.restartCommand(); restart != "" {
		command += " && " + restart
	}
	return command
}

// failForSystemd reports a token that systemd loads from an unknown file.
func (r *renewal) failForSystemd(t tokenFile, state string) {
	r.fail("%s %s, and the unit's LoadCredential= does not name its file in %s: replace it at its source, and run %s "+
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
	const foreign = "%s %s, and is kept, because the service account %s/%s is not kuberelay's"
	switch {
	case !c.foreign && old.Expiry == 0 && !refused:
		r.warn("%s does not expire, and is kept: after a rotation of the signing key, replace it yourself", t.path)
	case !c.foreign:
		r.failForSystemd(t, state)
	case t.source == "":
		r.warn(foreign, t.path, state, c.Namespace, c.ServiceAccount)
	default:
		r.warn(foreign+". To replace it: %s", t.source, state, c.Namespace, c.ServiceAccount, r.commandToReplace(t, c.Namespace, c.ServiceAccount))
	}
}
