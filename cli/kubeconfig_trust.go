package cli

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// verification says how kubectl verifies a listener's certificate.
type verification struct {
	authority  []byte // in PEM; nil: the system's
	serverName string // name in the certificate; "": the host of the URL
}

// verification uses the given authority, or the last certificate of the listener's
// chain if that is self-signed. If the certificate is not valid for host, it chooses
// another name from it.
func (w *kubeconfigOptions) verification(l *config.Listener, host string) (v verification, notes []string, err error) {
	if w.authority != "" {
		if v.authority, err = readAuthority(w.authority); err != nil {
			return v, nil, fmt.Errorf("--certificate-authority: %w", err)
		}
	}
	const instead = "kubectl will use the system's authorities, or name one with --certificate-authority"
	chain, err := authority.ReadChain(l.TLS.CertFile)
	if err != nil {
		if v.authority == nil {
			notes = append(notes, fmt.Sprintf("cannot read the certificate of listener %s (%v): %s", l.Name, err, instead))
		}
		return v, notes, nil
	}
	if last := chain[len(chain)-1]; v.authority == nil {
		if authority.SelfSigned(last) {
			v.authority = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: last.Raw})
		} else {
			notes = append(notes, fmt.Sprintf("the chain of listener %s does not end in its authority: %s", l.Name, instead))
		}
	}
	if chain[0].VerifyHostname(host) == nil {
		return v, notes, nil
	}
	for _, name := range slices.Concat(l.Hosts, chain[0].DNSNames) {
		if chain[0].VerifyHostname(name) == nil {
			v.serverName = name
			return v, notes, nil
		}
	}
	return v, append(notes, fmt.Sprintf("the certificate of listener %s is not for %s: kubectl will not trust it", l.Name, host)), nil
}

func readAuthority(path string) ([]byte, error) {
	data, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	if !x509.NewCertPool().AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s does not contain a PEM certificate", path)
	}
	return data, nil
}
