package doctor

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

const addSuccessor = "add its successor to the file"

// expiries checks the expiry of the certificates that no other check covers: the relay certificate, and
// the CAs of the relay, the clusters and the issuers. Unreadable files are skipped, because the
// configuration check reports them.
func (d *doctor) expiries(cfg *config.Configuration) (all []Finding) {
	read := func(path string) []byte {
		text, _ := textfile.Read(path)
		return text
	}
	caExpiry := func(pem []byte) expiry.Dates { return expiry.Last(pemcert.Parse(pem)) }
	add := func(subject, check, advice, what string, dates expiry.Dates) {
		if !dates.Expires.IsZero() {
			f := &findings{of: subject}
			d.expires(f, check, advice, what, dates)
			all = append(all, f.list...)
		}
	}
	if relay := cfg.Gossip.Relay; relay.Enabled() {
		add("relay", "certificate", d.howToRenew(relay.CertFile), relay.CertFile,
			expiry.First(pemcert.Parse(read(relay.CertFile))))
		add("relay", "authority", addSuccessor, relay.CAFile, caExpiry(read(relay.CAFile)))
	}
	for i := range cfg.Clusters {
		if c, err := cfg.Clusters[i].Connection.Load(); err == nil {
			text := c.CAData
			if len(text) == 0 {
				text = read(c.CAFile)
			}
			add(ClusterHeading(cfg.Clusters[i].Name), "authority",
				"put the cluster's next CA certificate into its kubeconfig", "the kubeconfig's CA", caExpiry(text))
		}
	}
	for _, path := range configdiff.IssuerCAFiles(cfg) {
		add("issuers", "authority", addSuccessor+", then run kuberelay reload", path, caExpiry(read(path)))
	}
	return all
}

// expires adds a finding for a certificate: a failure if it has expired, and a warning if it is due.
func (d *doctor) expires(f *findings, check, advice, what string, dates expiry.Dates) {
	switch at := dates.Expires; {
	case !d.now().Before(at):
		f.fail(check, advice, "%s %s", what, d.until(at))
	case dates.IsDue(d.now()):
		f.warn(check, advice, "%s %s", what, d.until(at))
	default:
		f.ok(check, "%s %s", what, d.until(at))
	}
}

// withoutReportedExpiries removes from a status the expiries that doctor has already reported from the files.
// It compares times and not names, because the process may still use a certificate whose file was replaced.
func (d *doctor) withoutReportedExpiries(s admin.Status) admin.Status {
	reported := func(at time.Time) bool {
		_, found := d.reported.Load(at.Unix())
		return found
	}
	s.Certificates = slices.DeleteFunc(slices.Clone(s.Certificates), func(c admin.CertificateStatus) bool { return reported(c.ExpiresAt) })
	s.Expiring = slices.DeleteFunc(slices.Clone(s.Expiring), func(e admin.ExpiringStatus) bool { return reported(e.ExpiresAt) })
	s.Credentials = slices.Clone(s.Credentials)
	for i, c := range s.Credentials {
		s.Credentials[i].FromFile = c.FromFile && !reported(c.ExpiresAt) // its other problems remain
	}
	return s
}
