//go:build slow

package daemon_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/firewall"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// expiresAt holds once the status has a certificate of the kind with that expiry.
func expiresAt(kind string, at time.Time) func(admin.Status) bool {
	return func(s admin.Status) bool {
		return slices.ContainsFunc(s.Certificates, func(c admin.CertificateStatus) bool { return c.Kind == kind && c.ExpiresAt.Equal(at) })
	}
}

func TestExpiriesFollowRenewedFiles(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	var got []string
	for _, c := range r.Daemon.Status().Certificates {
		got = append(got, c.Kind+" "+c.Name)
	}
	if want := []string{"listener tls", "client-ca tls", "cluster-ca test", "cluster-ca other"}; !slices.Equal(got, want) {
		t.Errorf("certificates %q, want %q", got, want)
	}
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	renewed := r.CA.Issue("renewed", pki.Server("localhost"), pki.Until(until))
	r.File("tls.key", string(renewed.KeyPEM))
	r.File("tls.crt", string(renewed.PEM))
	r.File("broker", "e30."+base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, until.Unix()))+".e30")
	testdaemon.AwaitStatus(t, r.Daemon, "the new certificate is in use", expiresAt(admin.CertificateListener, until))
	if got := r.Metrics()[`kuberelay_certificate_expiry_timestamp_seconds{kind="listener",name="tls"}`]; got != fmt.Sprint(float64(until.Unix())) {
		t.Errorf("the metric is %q, want %d", got, until.Unix())
	}
	// A replaced file counts as a refresh, and must still be told from a plugin.
	r.AwaitMetric(`kuberelay_credential_refresh_total{credential="broker",result="ok"}`, "1")
	r.AwaitMetric(`kuberelay_credential_from_file{credential="broker"}`, "1")
}

func TestRunningHostUsesARenewedRelayCertificate(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	a := h.start("a", firewall.Open)
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	certFile, keyFile, _ := h.ca.RelayFiles(t, "a", pki.Until(until))
	for from, to := range map[string]string{certFile: a.config.Gossip.Relay.CertFile, keyFile: a.config.Gossip.Relay.KeyFile} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	h.eventually("the new certificate is in use", a.Relay, expiresAt(admin.CertificateRelay, until))
	if last := a.Daemon.Status().Config.LastReload; last != nil {
		t.Errorf("there was a reload: %+v", last)
	}
}

func TestHostsNameTheSectionThatDiffersAndWhoChangedIt(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	a, b := h.start("a", firewall.Open), h.start("b", firewall.Open)
	differsIn := func(sections string) func(admin.Status) bool {
		return func(s admin.Status) bool {
			return len(s.Peers) == 2 && !s.Peers[1].ConfigChangedAt.IsZero() && strings.Join(s.Peers[1].ConfigDiffersIn, ",") == sections
		}
	}
	h.eventually("a has the hashes of b", a.Relay, differsIn(""))
	next := *a.config
	next.Policies = append(slices.Clone(next.Policies), next.Policies[0])
	next.Policies[1].Name = "more"
	a.file.Store(&next)
	if _, err := a.Daemon.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.eventually("b sees that a changed its policies last", b.Relay, func(s admin.Status) bool {
		return differsIn("policies")(s) && s.Peers[1].ConfigChangedAt.After(s.Config.ChangedAt)
	})
	before := b.Daemon.Status().Config.ChangedAt
	if _, err := b.Daemon.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	if after := b.Daemon.Status().Config.ChangedAt; !after.Equal(before) {
		t.Errorf("a reload without a change moved the time from %v to %v", before, after)
	}
}

func TestHostsNoticeTwoClustersUnderOneName(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	const namespace = "GET /api/v1/namespaces/kube-system"
	replaced := fakeapi.New(t, fakeapi.Options{})
	replaced.Handle(namespace, fakeapi.Text(403, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`)) // its roles are not applied yet
	at := func(s *fakeapi.Server) func(*config.Configuration) {                                                                             // each has its own URL and CA
		c := testdaemon.Configuration([]*fakeapi.Server{s}).Clusters[0]
		c.Name = "prod"
		return func(cfg *config.Configuration) { cfg.Clusters[0] = c }
	}
	a, _, c := h.start("a", firewall.Open, at(fakeapi.New(t, fakeapi.Options{}))), h.start("b", firewall.Open, at(fakeapi.New(t, fakeapi.Options{}))), h.start("c", firewall.Open, at(replaced))
	h.eventually("c serves a cluster whose UID it may not read", c.Relay, reaches(""))
	replaced.Handle(namespace, fakeapi.Text(200, `{"kind":"Namespace","metadata":{"name":"kube-system","uid":"new"}}`))
	differsFrom := func(want ...string) func(admin.Status) bool {
		return func(s admin.Status) bool {
			return len(s.Peers) == 3 && !slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool {
				return slices.Contains(p.ConfigDiffersIn, "cluster prod") != slices.Contains(want, p.Name)
			})
		}
	}
	h.eventually("c differs from both", c.Relay, differsFrom("a", "b"))
	h.eventually("a differs only from c", a.Relay, differsFrom("c"))
}
