package doctor

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// clientDirectory returns a Directory that authenticates clients as the daemon does. done stops its JWKS fetches.
func clientDirectory(cfg *config.Configuration) (d *identify.Directory, done func(), err error) {
	keys := identify.NewIssuers(nil)
	d, err = identify.NewDirectory(cfg.Identities(), identify.Options{Issuers: cfg.Issuers, OIDC: keys})
	return d, keys.Close, err
}

// issuers examines the OpenID Connect issuers that clients use.
func (d *doctor) issuers(ctx context.Context, cfg *config.Configuration) []Finding {
	clients, done, err := clientDirectory(cfg)
	defer done()
	if err != nil {
		return nil // the configuration check reports it
	}
	return inParallel(clients.Issuers(), func(i *identify.Issuer) []Finding {
		ctx, cancel := context.WithTimeout(ctx, 2*d.options.Timeout) // for discovery, and for the keys
		defer cancel()
		return issuerFindings(i.Fetch(ctx))
	})
}

func issuerFindings(s identify.IssuerState) []Finding {
	f := &findings{of: issuerHeading(s.URL)}
	if s.Err != nil {
		f.fail("keys", diagnosis.IssuerRemedy(oidcclient.Cause(s.Err)), "%v", s.Err)
		return f.list
	}
	f.ok("discovery", "it responds, and has exactly this name")
	f.ok("keys", "%s for signatures", message.Count(s.Keys, "key"))
	if s.Ahead == nil {
		return f.list
	}
	const do = "synchronise both clocks with NTP (see timedatectl)"
	ahead := *s.Ahead
	by := duration.HumanDuration(ahead.Abs())
	switch {
	case ahead > oidcclient.ClockSkew:
		f.fail("clock", do, "its clock is %s ahead of this host's: new tokens with an nbf claim are refused", by)
	case ahead > skewWarns:
		f.warn("clock", do,
			"its clock is %s ahead of this host's: from %s on, new tokens can be refused",
			by, duration.HumanDuration(oidcclient.ClockSkew))
	case ahead < -skewWarns-time.Second:
		f.warn("clock", do, "its clock is %s behind this host's: its tokens expire that much earlier", by)
	default:
		f.ok("clock", "agrees with this host's")
	}
	return f.list
}
