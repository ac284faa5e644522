package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// replace writes a new kubeconfig and token for a configured cluster. It does not edit the configuration.
func (r *AddedCluster) replace(ctx context.Context, o ClusterOptions, e *configEdit) (err error) {
	d := e.Change
	i := slices.Index(ClusterNames(r.Configuration), o.Name)
	if i < 0 {
		return fmt.Errorf("there is no cluster %q to replace: the configuration has %s; for a new one, leave out --replace",
			o.Name, message.List(ClusterNames(r.Configuration)))
	}
	entry := configdir.EntryName(&r.Configuration.Clusters[i])
	r.Kubeconfig, r.Token = configdir.ClusterFiles(filepath.Dir(r.Kubeconfig), entry)
	if err := r.checkReplaceable(&r.Configuration.Clusters[i], entry); err != nil {
		return err
	}
	if err := e.Siblings.CheckOverwrite(r.Kubeconfig, r.Token); err != nil {
		return err
	}
	c, err := o.connect()
	if err != nil {
		return err
	}
	c.cfg = r.Configuration
	defer c.client.CloseIdleConnections()
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Undo(), c.undo(context.WithoutCancel(ctx)))
		}
	}()
	if err := c.checkNotServed(ctx, r.Configuration); err != nil {
		return err
	}
	if err := r.keepOrChooseAccount(ctx, c); err != nil {
		return err
	}
	kubeconfig, err := c.kubeconfig(entry, r.Token)
	if err != nil {
		return err
	}
	kubeconfig = updatedKubeconfig(r.Kubeconfig, kubeconfig)
	if previous, _ := bounded.ReadFile(r.Kubeconfig); r.Former != nil && bytes.Equal(previous, kubeconfig) {
		r.Warnings = append(r.Warnings, "the cluster has the same address and CA as before, so a running kuberelay may still expect the earlier cluster there: "+
			"if kuberelay status says that its servers belong to another cluster, restart each host")
	}
	manifests, err := r.manifests(ctx, c, r.Configuration)
	if err != nil {
		return err
	}
	token, err := r.requestToken(ctx, c)
	if err != nil {
		return err
	}
	put := func(path string, content []byte) []filechange.Replacement {
		return putFile(d, filepath.Dir(path), hostbundle.File{Name: filepath.Base(path), Secret: true, Content: content})
	}
	files := slices.Concat(put(r.Kubeconfig, kubeconfig), put(r.Token, []byte(token)))
	if d.Err() != nil {
		return d.Failure()
	}
	if err := o.Print(manifests); err != nil {
		return err
	}
	return d.Replace(files)
}

// checkReplaceable checks that kuberelay generated the cluster's files and that no other cluster uses its token. It
// warns of the settings that may still describe the earlier cluster.
func (r *AddedCluster) checkReplaceable(served *config.Cluster, entry string) error {
	cfg := r.Configuration
	name := served.Name
	if configdir.HealthCredential(served) != nil {
		return fmt.Errorf("the cluster %s has no service account, because its users have their own credentials: "+
			"put its new address and CA into %s, and run kuberelay renew --kubeconfig=FILE", name, served.Kubeconfig.Path)
	}
	generated := !filestate.Exists(r.Kubeconfig) || generatedServer(r.Kubeconfig, entry, r.Token) != nil
	if !generated || served.Kubeconfig.Path != r.Kubeconfig {
		return fmt.Errorf("kuberelay has not written %s, so it does not replace it: put the new address and credential into that file, and apply the roles of kuberelay rbac --cluster=%s",
			served.Kubeconfig.Path, name)
	}
	if len(served.Servers) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the cluster keeps its servers %s: if they have changed, edit %s",
			message.List(served.Servers), r.Config))
	}
	var otherCredentials []string
	for i := range cfg.Clients {
		for _, g := range cfg.Clients[i].Grants {
			switch c := credentialOf(cfg, g.Credential); {
			case g.Cluster != name && c.TokenFile == r.Token:
				return fmt.Errorf("client %s also uses %s at the cluster %s: give that grant another credential first",
					cfg.Clients[i].Name, r.Token, g.Cluster)
			case g.Cluster == name && c.TokenFile != r.Token && !c.Caller && !slices.Contains(otherCredentials, c.Name):
				otherCredentials = append(otherCredentials, c.Name)
			}
		}
	}
	if len(otherCredentials) > 0 {
		r.Warnings = append(r.Warnings,
			"grants for the cluster also use credentials that stay as they are, and that a new cluster may refuse: "+message.List(otherCredentials))
	}
	return nil
}

// keepOrChooseAccount reuses the current token's service account if the cluster issued that token, for
// example when only its address changed. Otherwise it chooses a new account.
func (r *AddedCluster) keepOrChooseAccount(ctx context.Context, c *cluster) error {
	token, _ := bounded.ReadFile(r.Token) // without a file, there are no claims
	old := claimsOf(string(token))
	oldAccount := c.forOtherAccount()
	issued, revoked, err := oldAccount.issued(ctx, old)
	if err != nil {
		return err
	}
	otherRequested := issued && c.ServiceAccount != "" && c.account() != oldAccount.account()
	if !issued || otherRequested {
		r.Former = accountIn(r.Token)
		return r.chooseAccount(ctx, c, r.Configuration.Installation)
	}
	c.Namespace = oldAccount.Namespace
	c.ServiceAccount = oldAccount.ServiceAccount
	r.Namespace = oldAccount.Namespace
	r.ServiceAccount = oldAccount.ServiceAccount
	if old.Secret != "" && !revoked {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the earlier token does not expire. When all hosts have the new one: kubectl delete secret %s --namespace=%s",
			message.ShellWord(old.Secret), oldAccount.Namespace))
	}
	return nil
}
