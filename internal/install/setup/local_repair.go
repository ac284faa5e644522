package setup

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// repairLocalKubeconfig updates the entries of the local users' kubeconfig that can no longer work, and adds missing
// ones. It reads the listeners' certificates, so the renewal's other files must be in place. What it cannot repair
// becomes a warning.
//
// It changes only the fields that have a problem (see [problemKind]), so the operator's other edits stay, and so
// do entries that lead to other machines or programs.
func (r *renewal) repairLocalKubeconfig(ctx context.Context) {
	d := &filechange.Change{Before: filechange.NewSnapshot(r.Config, filestate.Content(r.Config), configdir.ReplaceableFiles(r.dir, r.cfg)...)}
	k, err := openLocalKubeconfig(ctx, r.Config, r.cfg)
	if err != nil {
		r.warn("%v: %s", err, fixUnreadable)
	}
	if k == nil {
		return
	}
	k.former = socketunit.Resolve(ctx, r.old)
	entries := len(k.Clusters)
	var changes []string
	for _, name := range k.entryNames() {
		changes = append(changes, r.repairEntry(ctx, k, name)...)
	}
	deleted := len(k.Clusters) < entries
	changes = append(changes, r.addMissingContexts(k)...)
	if len(changes) == 0 {
		return
	}
	if err := r.writeLocalKubeconfig(d, k, deleted); err != nil {
		r.warn("cannot repair %s: %v", k.path, errors.Join(err, d.Undo()))
		return
	}
	r.Changes = append(r.Changes, changes...)
	r.warn("copies of %s, and other kubeconfigs for the same listeners, need the same changes: print new ones with kuberelay kubeconfig", k.path)
}

// writeLocalKubeconfig replaces the file. If entries were deleted, it records their ports, which must not be reused.
func (r *renewal) writeLocalKubeconfig(d *filechange.Change, k *localKubeconfig, deleted bool) error {
	text, err := clientcmd.Write(*k.Config)
	if err != nil {
		return err
	}
	var files []filechange.Replacement
	if deleted {
		used, err := readUsedPorts(r.dir, r.cfg)
		if err != nil {
			return err
		}
		files = putFile(d, r.dir, used.file())
	}
	return d.Replace(append(files, filechange.Replacement{Path: k.path, Content: text}))
}

// repairEntry fixes the problems of a cluster entry one after the other, and returns a line for each change.
// If one cannot be fixed, the entry stays as it was.
func (r *renewal) repairEntry(ctx context.Context, k *localKubeconfig, name string) (changes []string) {
	p := k.problemOf(ctx, name)
	if p == nil {
		return nil
	}
	before := k.DeepCopy()
	var fixed []problemKind
	for p != nil {
		change := ""
		advice := printAgain
		if !slices.Contains(fixed, p.kind) {
			change, advice = r.fix(ctx, k, name, p)
		}
		if change == "" {
			r.warn("%s. It is unchanged: %s", k.describe(name, p), advice)
			k.Config = before
			return nil
		}
		changes = append(changes, message.OneLine(fmt.Sprintf("the entry %.100q of %s %s", name, k.path, change)))
		if p.kind == clusterRemoved {
			break
		}
		fixed = append(fixed, p.kind)
		p = k.problemOf(ctx, name)
	}
	return changes
}

const printAgain = "print a new kubeconfig with kuberelay kubeconfig --listener=NAME"

// fix changes the part of an entry that has a problem. It returns what it did, or else what the operator must do.
func (r *renewal) fix(ctx context.Context, k *localKubeconfig, name string, p *entryProblem) (change, advice string) {
	switch p.kind {
	case clusterRemoved:
		delete(k.Clusters, name) // current-context stays, so that the user's next command cannot go to the wrong cluster
		maps.DeleteFunc(k.Contexts, func(_ string, c *api.Context) bool { return c.Cluster == name })
		return "is deleted with its contexts, because " + p.cause, ""
	case serverMoved:
		return r.fixServer(k, name, p), printAgain
	case otherClustersPort:
		worked := k.completesHandshake(ctx, k.Clusters[name], p.server)
		change = r.fixServer(k, name, p)
		next, err := url.Parse(k.Clusters[name].Server)
		if worked && (err != nil || !k.completesHandshake(ctx, k.Clusters[name], next)) {
			return "", "the cluster's own listener is not open yet, so run kuberelay reload, and then kuberelay renew again"
		}
		return change, printAgain
	case untrusted:
		if err := checkKeyPair(r.Config, p.listener.TLS); err != nil {
			return "", fmt.Sprintf("kuberelay cannot load that certificate and its key (%v). Correct that, and run kuberelay renew again", err)
		}
		change, remaining := r.fixTrust(k, name, p)
		if remaining != nil {
			p.cause = describeDistrust(p.listener, remaining)
		}
		return change, adviseOnCertificate(p, remaining)
	case socketMoved:
		return r.fixSocket(k, name), printAgain
	case tokensRefused:
		return "", "add bearer there, or " + printAgain
	}
	return "", printAgain
}

// adviseOnCertificate says what a listener's certificate lacks, given the error that no change of an entry can avoid.
func adviseOnCertificate(p *entryProblem, remaining error) string {
	const again = ", and run kuberelay renew again"
	file := p.listener.TLS.CertFile
	if errors.As(remaining, new(x509.UnknownAuthorityError)) {
		return fmt.Sprintf("append its chain up to the root CA to %s"+again, file)
	}
	return fmt.Sprintf("put a server certificate for this host's name into %s, followed by its chain up to the root CA"+again, file)
}

// generated returns the kubeconfig that kuberelay init would write now. It is empty if there is none.
func (r *renewal) generated(k *localKubeconfig) *localKubeconfig {
	fresh := &localKubeconfig{Config: api.NewConfig()}
	if r.ForClients == nil {
		return fresh
	}
	text, err := r.ForClients(k.cfg)
	if err != nil {
		return fresh
	}
	if loaded, err := clientcmd.Load(text); err == nil {
		fresh.Config = loaded
	}
	return fresh
}

// fixServer gives an entry the URL at which its cluster is served now. With several clusters, only the entry's
// path shows which one that is.
func (r *renewal) fixServer(k *localKubeconfig, name string, p *entryProblem) (change string) {
	cluster := clusterInPath(p.server)
	if cluster == "" && len(k.cfg.Clusters) == 1 {
		cluster = k.cfg.Clusters[0].Name
	}
	fresh := r.generated(k).Clusters[cluster]
	if fresh == nil {
		return ""
	}
	entry := k.Clusters[name]
	entry.Server = fresh.Server
	further, _ := hosts.FromKubeconfig(fresh) // kuberelay has just written them
	hosts.ToKubeconfig(entry, further)
	return "has the server " + entry.Server
}

// fixTrust takes the CA and the server name that kuberelay kubeconfig would write, but only those that are needed.
// If the entry still would not trust the listener, it returns the error that remains with both.
func (r *renewal) fixTrust(k *localKubeconfig, name string, p *entryProblem) (change string, remaining error) {
	if r.TrustFor == nil {
		return "", nil
	}
	ca, serverName, err := r.TrustFor(k.cfg, p.listener, p.server.Hostname())
	if err != nil {
		return "", err
	}
	setCA := func(entry *api.Cluster) string {
		entry.CertificateAuthority = ""
		entry.CertificateAuthorityData = ca
		if ca == nil {
			return "trusts the system's CAs"
		}
		return "trusts " + describeCA(leafOf(ca))
	}
	setName := func(entry *api.Cluster) string {
		entry.TLSServerName = serverName
		if serverName == "" {
			return "has no tls-server-name"
		}
		return "has the tls-server-name " + serverName
	}
	setBoth := func(entry *api.Cluster) string { return setCA(entry) + ", and " + setName(entry) }
	for _, edit := range []func(*api.Cluster) string{setName, setCA, setBoth} {
		entry := k.Clusters[name].DeepCopy()
		change := edit(entry)
		if remaining = k.verifyCertificate(entry, p.server, p.listener); remaining == nil {
			k.Clusters[name] = entry
			return change, nil
		}
	}
	return "", remaining
}

// fixSocket lets the users of an entry get their tokens from the socket that issues them now.
func (r *renewal) fixSocket(k *localKubeconfig, name string) (change string) {
	current := r.generated(k).tokenSockets(k.cfg.Clusters[0].Name)
	if len(current) == 0 {
		return ""
	}
	for _, socket := range k.tokenSockets(name) {
		if !issuesTokensAt(k.cfg, *socket) {
			*socket = *current[0]
		}
	}
	return "gets its tokens at " + *current[0]
}
