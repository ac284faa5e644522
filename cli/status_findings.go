package cli

import (
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
)

// statusFindings are sentences about what is wrong with a process.
type statusFindings []string

func (f *statusFindings) add(applies bool, text string) {
	if applies {
		*f = append(*f, text)
	}
}

// userFacingProblems lists the conditions that make users' requests fail although the process itself works.
func userFacingProblems(s admin.Status, now time.Time) (found statusFindings) {
	found.add(!s.DrainedSince.IsZero() && !hasUndrainedPeer(s),
		"this host is drained, and no undrained host is left for load balancers: run kuberelay hosts undrain")
	for _, c := range s.Clusters {
		has := func(state string) bool {
			return slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.State == state })
		}
		onlyDegraded := has("DEGRADED") && !has("READY") && !has("SUSPECT")
		found.add(c.Ready && onlyDegraded, "cluster "+c.Name+" has only DEGRADED API servers left: check etcd and their load")
		found.add(c.Ready && c.Failing, "requests for cluster "+c.Name+" failed or were throttled within the last two minutes")
	}
	for _, c := range s.Certificates {
		needed := c.Kind == admin.CertificateListener || c.Kind == admin.CertificateClientCA
		found.add(needed && now.After(c.ExpiresAt), "the "+c.Kind+" certificate of "+c.Name+" has expired")
	}
	for _, c := range s.Credentials {
		found.add(c.FromFile && now.After(c.ExpiresAt), "the credential "+c.Name+" has expired")
	}
	for _, i := range s.Issuers {
		found.add(i.Error != "" && now.After(i.ExpiresAt),
			"the tokens of issuer "+i.URL+" are refused, because its keys cannot be fetched")
	}
	return found
}

// statusWarnings lists the conditions that need attention before they affect users.
func statusWarnings(s admin.Status, now time.Time) statusFindings {
	found := statusFindings(configdiff.BetweenHosts(s, now))
	found.add(s.Alone(), "this host is alone")
	found.add(!s.Alone() && len(s.AbsentPeers) > 0, "this host has no contact with some peers")
	found.add(!s.DrainedSince.IsZero() && hasUndrainedPeer(s), "this host is drained: kuberelay hosts undrain ends that")
	found.add(s.GossipError != "", "gossip is not running")
	found.add(s.AdminError != "", "the admin server has failed")
	found.add(s.StateLost != "", "revocations may be lost")
	found.add(s.Decisions.NearLimit(), "revocations and other decisions are close to their limit")
	found.add(len(s.Expiring) > 0, "a client's certificate or token is due for renewal")
	found.add(s.WebhookError != "", "the webhook does not accept notices")
	found.add(s.Audit != nil && !s.Audit.Blocks && s.Audit.Error != "", "audit events are lost")
	found.add(s.Recording != nil && !s.Recording.Blocks && s.Recording.Error != "", "exec sessions are not recorded")
	found.add(s.Config != nil && len(s.Config.NeedRestart) > 0, "a change of the configuration waits for a restart")
	for _, c := range s.Clusters {
		for _, u := range c.Upstreams {
			found.add(u.State != "READY", "API server "+u.ID+" of cluster "+c.Name+" is "+u.State)
		}
	}
	for _, c := range s.Certificates {
		found.add(c.ExpiresAt.Sub(now) < expiry.Soon,
			"a certificate is due for renewal: "+strings.TrimSpace(c.Kind+" "+c.Name))
	}
	for _, c := range s.Credentials {
		found.add(c.Error != "" && !c.Refused, "credential "+c.Name+": "+c.Error)
	}
	for _, i := range s.Issuers {
		found.add(i.Error != "", "issuer "+i.URL+" cannot be reached")
	}
	return found
}
