package doctor

import (
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

const addSuccessor = "add its successor to the file"

// expiries examines the certificates that no other check covers: the relay's, and the authorities
// of the relay, of clusters and of issuers. A file that cannot be read is a finding of the
// configuration.
func (d *doctor) expiries(cfg *config.Configuration) (all []Finding) {
	read := func(path string) []byte {
		text, _ := textfile.Read(path)
		return text
	}
	add := func(of, check, do, what string, expires time.Time) {
		if !expires.IsZero() {
			f := &findings{of: of}
			d.expires(f, check, do, what, expires)
			all = append(all, f.list...)
		}
	}
	if relay := cfg.Gossip.Relay; relay.Enabled() {
		add("relay", "certificate", d.howToRenew(relay.CertFile), relay.CertFile, expiry.First(crl.Authorities(read(relay.CertFile))))
		add("relay", "authority", addSuccessor, relay.CAFile, expiry.Last(crl.Authorities(read(relay.CAFile))))
	}
	for i := range cfg.Clusters {
		if c, err := cfg.Clusters[i].Connection.Load(); err == nil {
			text := c.CAData
			if len(text) == 0 {
				text = read(c.CAFile)
			}
			add("cluster "+cfg.Clusters[i].Name, "authority", "put the cluster's next CA certificate into its kubeconfig", "the kubeconfig's CA", expiry.Last(crl.Authorities(text)))
		}
	}
	for _, path := range configdiff.IssuerCAFiles(cfg) {
		add("issuers", "authority", addSuccessor+", then run kuberelay reload", path, expiry.Last(crl.Authorities(read(path))))
	}
	return all
}

// expires reports when a certificate expires: as a failure once it has, and as a warning before.
func (d *doctor) expires(f *findings, check, do, what string, at time.Time) {
	switch left := at.Sub(d.now()); {
	case left <= 0:
		f.fail(check, do, "%s %s", what, d.until(at))
	case left < expiry.Soon:
		f.warn(check, do, "%s %s", what, d.until(at))
	default:
		f.ok(check, "%s %s", what, d.until(at))
	}
}
