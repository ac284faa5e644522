package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// defaultLifetime is how long a user's certificate is valid.
const defaultLifetime = 365 * 24 * time.Hour

// issue gives the kubeconfig a new certificate for a client. Unless a listener is named, it chooses
// one that accepts the certificate. file is the configuration's path.
func (w *kubeconfigOptions) issue(ctx context.Context, c *config.Configuration, file, client string, lifetime time.Duration) error {
	name, err := configfile.CommonNameOf(c, client)
	if err != nil {
		return err
	}
	a, err := authority.Load(filepath.Dir(file))
	switch {
	case errors.Is(err, authority.ErrNoKey) && c.Host != nil:
		return setup.ExplainMissingKey(err, c.Host, nil)
	case errors.Is(err, authority.ErrNoKey) && w.withoutFlags:
		return singleMachineError(file)
	case errors.Is(err, authority.ErrNoKey):
		return fmt.Errorf("%w: prepare this machine with kuberelay init --host=NAME, or name a certificate of your own with --client-certificate", err)
	case err != nil:
		return err
	}
	l := w.chooseListener(c, func(l *config.Listener) bool {
		selected := w.listener == "" || w.listener == l.Name
		if l.TLS == nil || !selected {
			return false
		}
		trusted, _ := authority.ReadChain(l.TLS.ClientCAFile) // without the file, it trusts none
		return slices.ContainsFunc(trusted, a.Issued)
	})
	if l == nil && c.Host == nil && w.withoutFlags {
		return singleMachineError(file)
	}
	if l == nil {
		return fmt.Errorf("the listener does not accept certificates from the installation's CA: add certificate to its identify, and set its tls.clientCAFile to %s",
			filepath.Join(filepath.Dir(file), authority.CertFile))
	}
	holder := revocable.HolderOf(name, a.Certificate())
	revoked := revokedCutoffs(ctx, c)
	if err := revoked.checkClock(holder, time.Now(), file); err != nil {
		return err
	}
	pair, err := a.ClientFrom(append(revoked, w.cutoffs...).latest(holder), name, lifetime)
	w.listener = l.Name
	w.issued = &pair
	return err
}

func singleMachineError(file string) error {
	return fmt.Errorf("%s is for a single machine, and accepts no certificates: use --auth=token, or prepare it for other machines "+
		"with kuberelay init --host=NAME, where NAME is this machine's", file)
}

// useToken gives the kubeconfig a client's token, and chooses a listener that accepts it.
func (w *kubeconfigOptions) useToken(c *config.Configuration, token string) error {
	l := w.chooseListener(c, func(l *config.Listener) bool { return l.TLS != nil && slices.Contains(l.Identify, identify.Bearer) })
	if l == nil {
		return errors.New("no listener accepts tokens over TLS, and kubectl sends none without: add bearer to the identify of a listener that has tls")
	}
	w.listener = l.Name
	w.token = token
	return nil
}

// reach says from where clients can use a listener, the widest first.
type reach int

const (
	advertised reach = iota
	otherMachines
	onlyThisMachine
	notByKubectl
)

func reachOf(l *config.Listener) reach {
	switch {
	case l.AdvertiseURL != "" || l.SharedName != "":
		return advertised
	case strings.HasPrefix(l.Address, "unix:"):
		return notByKubectl
	case isLoopback(l.Address):
		return onlyThisMachine
	}
	return otherMachines
}

// chooseListener returns the first suitable listener, or nil. If no flag can name another, it prefers the widest reach.
func (w *kubeconfigOptions) chooseListener(c *config.Configuration, suits func(*config.Listener) bool) (chosen *config.Listener) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if suits(l) && (chosen == nil || w.withoutFlags && reachOf(l) < reachOf(chosen)) {
			chosen = l
		}
	}
	return chosen
}

// recordAndPrint records the new certificate, and then prints the kubeconfig that contains it.
func (w *kubeconfigOptions) recordAndPrint(ctx context.Context, s command.Streams, cfg *config.Configuration, file string, kubeconfig []byte) error {
	c, err := issued.Keep(filepath.Dir(file), w.client, w.issued.Certificate)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "note: the kubeconfig contains the key of %s, so pass it on securely. It expires on %s; this command prints a new one\n",
		w.client, c.ExpiresAt.UTC().Format(time.DateOnly))
	fmt.Fprintf(s.Err, "note: if it is lost or stolen, use kuberelay users reissue; to revoke only this certificate, run kuberelay revoke %s%s\n",
		c.Name, configfile.Flag(file))
	if cfg.Host != nil && otherHostsOf(ctx, cfg, file).exist {
		fmt.Fprintln(s.Err, "note: "+shareRecord(file))
	}
	return writeSecret(s.Out, kubeconfig)
}
