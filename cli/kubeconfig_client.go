package cli

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// issue gives the kubeconfig a new certificate for a client. Unless a listener is named, it chooses
// one that accepts the certificate. file is the configuration's path.
func (w *kubeconfigOptions) issue(c *config.Configuration, file, client string, lifetime time.Duration) error {
	name, err := commonNameOf(c, client)
	if err != nil {
		return err
	}
	a, err := authority.Load(filepath.Dir(file))
	if errors.Is(err, authority.ErrNoKey) {
		return fmt.Errorf("%w: run this command where kuberelay init --host was run, or name a certificate of your own with --client-certificate", err)
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(c.Listeners, func(l config.Listener) bool {
		selected := w.listener == "" || w.listener == l.Name
		if l.TLS == nil || !selected {
			return false
		}
		trusted, _ := authority.ReadChain(l.TLS.ClientCAFile) // without the file, it trusts none
		return slices.ContainsFunc(trusted, a.Issued)
	})
	if i < 0 {
		return fmt.Errorf("the listener does not accept certificates from the installation's CA: add certificate to its identify, and set its tls.clientCAFile to %s",
			filepath.Join(filepath.Dir(file), authority.CertFile))
	}
	pair, err := a.Client(name, lifetime)
	w.listener = c.Listeners[i].Name
	w.issued = &pair
	return err
}

// recordAndPrint records the new certificate, and then prints the kubeconfig that contains it.
func (w *kubeconfigOptions) recordAndPrint(s streams, file, client string, kubeconfig []byte) error {
	c, err := issued.Keep(filepath.Dir(file), client, w.issued.Certificate)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.err, "note: the kubeconfig contains the key of %s, so pass it on securely. It expires on %s; this command prints a new one\n",
		client, c.ExpiresAt.UTC().Format(time.DateOnly))
	fmt.Fprintf(s.err, "note: if it is lost or stolen, run kuberelay revoke %s%s\n", c.Name, configFlag(file))
	return writeSecret(s.out, kubeconfig)
}

// commonNameOf returns the common name by which a certificate matches a client.
func commonNameOf(c *config.Configuration, client string) (string, error) {
	i := slices.IndexFunc(c.Clients, func(candidate config.Client) bool { return candidate.Name == client })
	if i < 0 {
		return "", fmt.Errorf("--client: the configuration has no client %q: add an entry under clients, with match: [{certificate: {commonName: %[1]q}}]", client)
	}
	matches := c.Clients[i].Match
	j := slices.IndexFunc(matches, func(m identify.Match) bool { return issued.CommonName(m) != "" })
	if j < 0 {
		return "", fmt.Errorf("--client: %s is not matched by a certificate's name: add {certificate: {commonName: %[1]q}} to its match", client)
	}
	return matches[j].Certificate.CommonName, nil
}
