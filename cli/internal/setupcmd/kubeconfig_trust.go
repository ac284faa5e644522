package setupcmd

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// verification says how kubectl verifies a listener's certificate.
type verification struct {
	authority  []byte // in PEM; nil means the system trust store
	serverName string // name in the certificate; "": the host of the URL
}

// verification uses the given CA, or the last certificate of the listener's
// chain if that is self-signed. kubectl verifies the name host, unless the
// listener's certificate lacks that name.
func (w *kubeconfigOptions) verification(
	c *config.Configuration, l *config.Listener, host string,
) (v verification, notes []string, err error) {
	if w.authority != "" {
		if v.authority, err = pemcert.ExtractFile(w.authority); err != nil {
			return v, nil, fmt.Errorf("--certificate-authority: %w", err)
		}
	}
	instead := "kubectl will use the system trust store, unless you name a CA with --certificate-authority"
	if w.withoutFlags {
		instead = "kubectl will use the system trust store, unless you add a certificate-authority to the kubeconfig"
	}
	chain, err := authority.ReadChain(l.TLS.CertFile)
	if err != nil {
		if v.authority == nil {
			notes = append(notes, fmt.Sprintf("cannot read the certificate of listener %s (%v): %s", l.Name, err, instead))
		}
		return v, notes, nil
	}
	if v.authority != nil && !trustsChain(v.authority, chain) {
		if w.issued != nil || w.certificate != "" {
			notes = append(notes,
				"--certificate-authority is not the listener's: if an ingress ends TLS, a client certificate does not get past it; use a login or a token there")
		}
		return v, notes, nil // users will see a different certificate, such as an ingress's
	}
	if last := chain[len(chain)-1]; v.authority == nil {
		if authority.SelfSigned(last) {
			v.authority = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: last.Raw})
		} else {
			notes = append(notes, fmt.Sprintf("the chain of listener %s does not end in its CA: %s", l.Name, instead))
		}
	}
	if chain[0].VerifyHostname(host) == nil {
		return v, notes, nil
	}
	common := slices.DeleteFunc(append([]string{hosts.SharedHost(l.SharedName)}, l.Hosts...), func(name string) bool {
		return name == ""
	})
	// anyHost is true if the name may lead to any host of the installation.
	anyHost := (c.Gossip.Enabled() || l.SharedName != "") && !isLoopback(net.JoinHostPort(host, "0"))
	if anyHost && slices.ContainsFunc(common, func(name string) bool { return strings.EqualFold(name, host) }) {
		return v, nil, fmt.Errorf("the certificate of listener %s is not for %s: add the name on all hosts, with kuberelay renew and kuberelay hosts update (docs/one-name.md#set-a-shared-name), "+
			"or, if an ingress terminates TLS, name its CA with --certificate-authority", l.Name, host)
	}
	for _, name := range slices.Concat(common, advertisedHost(l), chain[0].DNSNames) {
		if chain[0].VerifyHostname(name) == nil {
			v.serverName = name
			if anyHost && !slices.Contains(common, name) {
				notes = append(notes,
					fmt.Sprintf("the certificate of listener %s is not for %s, so kubectl verifies %s and refuses the other hosts: if %[2]s leads to them too, make it the listener's sharedName",
						l.Name, host, name))
			}
			return v, notes, nil
		}
	}
	return v, append(notes, fmt.Sprintf("the certificate of listener %s is not for %s: kubectl will not trust it",
		l.Name, host)), nil
}

// defaultTrust returns the CA and the tls-server-name that kuberelay kubeconfig writes without flags.
func defaultTrust(c *config.Configuration, l *config.Listener, host string) (ca []byte, serverName string, err error) {
	v, _, err := new(kubeconfigOptions).verification(c, l, host)
	return v.authority, v.serverName, err
}

// advertisedHost returns the host of a listener's advertiseURL, if it has one. Unlike a certificate's own DNS
// names, it is never a wildcard, and it may be an IP address.
func advertisedHost(l *config.Listener) []string {
	u, err := hosts.ParseURL(l.AdvertiseURL)
	if err != nil {
		return nil
	}
	return []string{u.Hostname()}
}

// trustsChain reports whether the PEM bundle contains a certificate of chain, or a CA that issued one.
func trustsChain(authorities []byte, chain []*x509.Certificate) bool {
	o := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	o.Roots.AppendCertsFromPEM(authorities)
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return !errors.As(err, new(x509.UnknownAuthorityError))
}
