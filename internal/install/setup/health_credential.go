package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// After kuberelay init --own-credentials, a cluster has no service account. Its kubeconfig has a copy of
// somebody's credential, which only health checks and discovery use.

const adminWarning = "the credential for health checks is an administrator's, so whoever steals it from this host " +
	"controls the cluster: replace it with a less privileged one, using kuberelay renew --kubeconfig=FILE"

// setUpWithoutAccount implements init --own-credentials. It changes nothing in the cluster.
func (r *Result) setUpWithoutAccount(ctx context.Context, o *Options) (err error) {
	source, err := kubecred.FromOperator(o.Admin, o.Context)
	if err != nil {
		return err
	}
	if r.HealthCredential, err = source.Credential(); err != nil {
		return err
	}
	if err := prepareServer(source.Server); err != nil {
		return fmt.Errorf("the context %w", err)
	}
	admin, err := verifyCredential(ctx, r.HealthCredential, source.Server, nil, nil)
	if err != nil {
		return err
	}
	r.Warnings = loopbackWarnings(r.Host)
	if admin {
		r.Warnings = append(r.Warnings, adminWarning)
	}
	source.Server.CertificateAuthorityData = pemcert.Extract(source.Server.CertificateAuthorityData)
	kubeconfig, err := r.HealthCredential.EncodeForHealthChecks(o.Name, source.Server)
	if err != nil {
		return err
	}
	d := &filechange.Change{Owner: o.Layout.Owner}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Undo())
		}
	}()
	text, cfg, err := o.writeHost(d, kubeconfig, r)
	if err != nil {
		return err
	}
	r.Configuration = cfg
	d.CreateAtomically(r.Config, false, text)
	if d.Err() != nil {
		return d.Err()
	}
	if err := o.Layout.checkLoads(r.Config); err != nil {
		return err
	}
	configdir.NoteCreator(r.Config, operator.Current())
	return nil
}

// fromKubeconfig renews the credential of the cluster that the operator's kubeconfig is for, and commits.
func (r *renewal) fromKubeconfig(ctx context.Context) error {
	var mismatch error
	borrowed := kubecred.Borrowed(r.Admin)
	read := sync.OnceValues(func() (*kubecred.Source, error) { return kubecred.FromOperator(r.Admin, r.Context) })
	for i := range r.cfg.Clusters {
		c := &r.cfg.Clusters[i]
		if configdir.HealthCredential(c) == nil {
			continue
		}
		source, err := read()
		if err != nil {
			return err
		}
		var server *api.Cluster
		if server, mismatch = matchServer(r.cfg, c, source.Server); mismatch != nil && borrowed == nil {
			server = serverAfterRotation(ctx, c, source.Server)
		}
		if server != nil {
			return r.replaceHealthCredential(ctx, c, server, source, borrowed)
		}
	}
	switch {
	case mismatch != nil && len(configdir.TokenFiles(r.cfg)) == 0:
		return fmt.Errorf("cannot use %s: %w. %s", kubecred.Describe(r.Admin), mismatch, rotationAdvice)
	case borrowed == nil, mismatch == nil && errors.Is(borrowed, fileperm.ErrInherited):
		return r.withNewTokens(ctx, r.commit)
	case mismatch == nil && errors.As(borrowed, new(*fs.PathError)):
		return kubecred.ExplainLoadError(borrowed)
	}
	// As an administrator's kubeconfig, it could run a plugin as root, or send root's files to any server.
	return errors.Join(mismatch, r.refuseBorrowed("request a token", borrowed))
}

// refuseBorrowed never advises a copy, which would have the same content and pass the check.
func (r *renewal) refuseBorrowed(action string, why error) error {
	advice := "You can instead use"
	if errors.As(why, new(*fileperm.OwnerError)) {
		advice = "If the file is yours, run this command with sudo from that account. Otherwise use"
	}
	return fmt.Errorf("cannot %s with %s, because another user may control it: %w\n"+
		"%s your own administrator's kubeconfig, in a file that no other user can change",
		action, kubecred.Describe(r.Admin), why, advice)
}

func (r *renewal) replaceHealthCredential(
	ctx context.Context, c *config.Cluster, server *api.Cluster, source *kubecred.Source, borrowed error,
) error {
	next, err := source.Credential()
	if err != nil {
		return err
	}
	if borrowed == nil {
		server = r.withCurrentCAs(ctx, c, server, source.Server, nil)
	} else if added := trustedCAs(source.Server).without(trustedCAs(server)); len(added) > 0 {
		// Whoever chooses a CA could intercept every user's credential.
		return r.refuseBorrowed("add "+describeCA(added[0]), borrowed)
	}
	admin, err := verifyCredential(ctx, next, server, c.Servers, r.cfg)
	if err != nil {
		return err
	}
	if admin {
		r.warn(adminWarning)
	}
	r.Warnings = append(r.Warnings, discoveryWarnings(ctx, c, server, next)...)
	text, err := next.EncodeForHealthChecks(c.Name, server)
	if err != nil {
		return err
	}
	r.files = append(r.files, filechange.Replacement{Path: c.Kubeconfig.Path, Content: updatedKubeconfig(c.Kubeconfig.Path, text)})
	r.Changes = append(r.Changes, fmt.Sprintf("%s has %s", c.Kubeconfig.Path, next))
	r.warnOfOtherCredentials(c.Name)
	return r.commit()
}

// discoveryWarnings warns if the next credential for health checks may not discover the API servers.
func discoveryWarnings(ctx context.Context, c *config.Cluster, server *api.Cluster, next *kubecred.Credential) []string {
	if c.Discovery.Mode != config.DiscoverEndpoints || !next.Forbidden(ctx, server, c.Servers, endpoints.Path) {
		return nil
	}
	return []string{fmt.Sprintf("the new credential may not list EndpointSlices in the namespace default, "+
		"so the cluster %s has no discovery: for failover, name all its API servers under servers, "+
		"or run kuberelay renew --kubeconfig=FILE with a credential that may", c.Name)}
}

// serverAfterRotation returns a cluster's stored server if the CAs in given verify it, and it still
// accepts the stored credential for health checks; otherwise nil. That is the only way to tell a CA
// rotation from a rebuilt cluster.
func serverAfterRotation(ctx context.Context, c *config.Cluster, given *api.Cluster) *api.Cluster {
	stored, err := serverOf(c)
	if err != nil || !hasAddress(c, kubecred.BaseURL(given.Server)) {
		return nil
	}
	if _, err := configdir.HealthCredential(c).Verify(ctx, trustedCAs(given).trustedBy(stored), nil); err != nil {
		return nil
	}
	return stored
}
