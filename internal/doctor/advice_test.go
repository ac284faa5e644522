package doctor

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAdviceAddressesTheProcessThatWasExamined(t *testing.T) {
	for file, want := range map[string]string{
		"/etc/kuberelay/config.yaml": "run systemctl start kuberelay; run systemctl restart kuberelay; see kuberelay's log: journalctl -u kuberelay; kuberelay reload; kuberelay reload there",
		"/etc/kuberelay/two.yaml":    "run systemctl start kuberelay@two; run systemctl restart kuberelay@two; see kuberelay's log: journalctl -u kuberelay@two; kuberelay reload --config=/etc/kuberelay/two.yaml; kuberelay reload there",
		"/my relay/c.yaml":           "run kuberelay serve --config='/my relay/c.yaml'; restart kuberelay; see kuberelay's log; kuberelay reload --config='/my relay/c.yaml'; kuberelay reload there",
	} {
		d := &doctor{options: Options{File: file}}
		do := strings.Join([]string{d.howToStart(), d.howToRestart(), d.whereItLogs(), "kuberelay reload; kuberelay reload there"}, "; ")
		if got := d.withConfigFlag([]Finding{{Do: do}})[0].Do; !strings.HasSuffix(got, want) {
			t.Errorf("%s:\n%s, want\n%s", file, got, want)
		}
	}
}

func TestHowACertificateIsRenewedDependsOnWhoCanIssueIt(t *testing.T) {
	dir := t.TempDir()
	d := &doctor{options: Options{File: filepath.Join(dir, "config.yaml")}, own: &config.Host{Name: "b"}}
	a, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	pair, err := a.Listener([]string{"b"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, authority.CertFile), string(a.Pair().Certificate))
	own := write(t, filepath.Join(dir, "own.crt"), string(pair.Certificate))
	company := write(t, filepath.Join(dir, "company.crt"), string(pki.NewAuthority("company").Issue("b").PEM))
	want := func(file, end string) {
		t.Helper()
		if got := d.howToRenew(file); !strings.HasSuffix(got, end) {
			t.Errorf("%s: %q, want %q", file, got, end)
		}
	}
	want(company, "replace "+company+": kuberelay reads it again by itself")
	want(own, "run kuberelay hosts update b")
	write(t, filepath.Join(dir, authority.KeyFile), string(a.Pair().Key))
	want(own, "run kuberelay renew")
}

// The daemon writes these remedies, and may be of another release than doctor.
func TestRemediesFromTheDaemonAreAdaptedToTheHost(t *testing.T) {
	absent := func(cause gossip.Cause) admin.Status {
		return admin.Status{AbsentPeers: []admin.AbsentPeer{{Name: "b", Cause: string(cause)}}}
	}
	d := &doctor{options: Options{File: "/etc/kuberelay/two.yaml"}}
	for _, c := range []struct {
		status         admin.Status
		released, want string
	}{
		{admin.Status{GossipError: "no such address"}, ", and restart kuberelay", ", and run systemctl restart kuberelay@two"},
		{absent(gossip.CauseKey), "run kuberelay reload there;", "run kuberelay reload there;"},
		{absent(gossip.CauseLeft), "run kuberelay hosts remove b", "run kuberelay hosts remove --config=/etc/kuberelay/two.yaml b"},
	} {
		status := peering.Explain(c.status, peering.Files{})
		remedy := status.GossipRemedy
		if len(status.AbsentPeers) > 0 {
			remedy = status.AbsentPeers[0].Remedy
		}
		if !strings.Contains(remedy, c.released) {
			t.Errorf("the daemon says %q, want %q", remedy, c.released)
		}
		found := d.withConfigFlag(d.statusFindings(status))
		if len(found) != 1 || !strings.Contains(found[0].Do, c.want) {
			t.Errorf("doctor finds %+v, want %q", found, c.want)
		}
	}
}
