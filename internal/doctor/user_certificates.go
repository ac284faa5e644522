package doctor

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// userCertificates examines the certificates that this host has issued to users. It warns of each
// user whose last working certificate expires soon.
func (d *doctor) userCertificates(ctx context.Context, cfg *config.Configuration) []Finding {
	const check = "user-certificates"
	if authority.RecordIsElsewhere(filepath.Dir(d.options.File)) { // a copy of the record may lack a renewal
		return nil
	}
	f := &findings{of: "users"}
	all, err := issued.Read(filepath.Dir(d.options.File))
	if err != nil {
		f.warn(check, "repair the record: until then, kuberelay certificates is incomplete", "%s", message.OneLine(err.Error()))
	}
	if len(all) == 0 {
		return f.list
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	var known *admin.Status
	if status, err := fetchStatus(ctx, cfg.Admin.ControlSocket); err == nil {
		known = &status
	}
	issued.Assess(all, cfg, known, d.now())
	last := make(map[string]time.Time) // by common name
	for _, c := range all {
		if c.State.MayWork() && c.ExpiresAt.After(last[c.CommonName]) {
			last[c.CommonName] = c.ExpiresAt
		}
	}
	for _, c := range all {
		if c.State.MayWork() && c.ExpiresAt.Equal(last[c.CommonName]) && c.ExpiresAt.Sub(d.now()) < expiry.Soon {
			delete(last, c.CommonName)
			f.warn(check, fmt.Sprintf("hand out a new kubeconfig: kuberelay kubeconfig --client=%s", c.Client),
				"the certificate of %s %s", c.Client, d.until(c.ExpiresAt))
		}
	}
	if len(f.list) == 0 {
		f.ok(check, "%s on record, and no user needs a new one", message.Count(len(all), "certificate"))
	}
	return f.list
}

// ownCertificate examines a kubeconfig's certificate if it is from an installation's CA, and reports
// whether it is. Nothing renews such a certificate, however short its lifetime and however new its file.
func (d *doctor) ownCertificate(f *findings, lease *auth.Lease) bool {
	c := leaf(lease)
	if c == nil || !authority.Generated(c.Issuer) {
		return false
	}
	do := "ask kuberelay's operator for a new kubeconfig, which this prints: kuberelay kubeconfig --client=" + message.OneLine(c.Subject.CommonName)
	d.expires(f, "credential", do, credentialKind(lease)+",", expiry.At(c.NotAfter))
	return true
}
