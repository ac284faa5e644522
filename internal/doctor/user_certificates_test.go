package doctor

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestBothSidesAreWarnedOfAUsersCertificate(t *testing.T) {
	const day = 24 * time.Hour
	f := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	a, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	cfg := &config.Configuration{
		Clients:   []config.Client{{Name: "alice", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "alice"}}}}},
		Listeners: []config.Listener{{TLS: &config.ListenerTLS{ClientCAFile: write(t, f.path(authority.CertFile), string(a.Pair().Certificate))}}},
	}
	d := &doctor{options: Options{File: f.path("config.yaml"), Timeout: time.Minute}, now: time.Now}
	if found := d.userCertificates(t.Context(), cfg); found != nil {
		t.Errorf("without a record: %+v", found)
	}
	template, err := os.ReadFile(f.path("kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		lifetime time.Duration
		want     Verdict
	}{{9 * day, Warning}, {29 * day, Warning}, {31 * day, OK}} { // each follows the advice about the one before
		pair, err := a.Client("alice", step.lifetime)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := issued.Keep(f.dir, "alice", pair.Certificate); err != nil {
			t.Fatal(err)
		}
		encode := base64.StdEncoding.EncodeToString
		laptop := write(t, f.path("laptop"), strings.ReplaceAll(string(template), "token: "+canary, "client-certificate-data: "+encode(pair.Certificate)+", client-key-data: "+encode(pair.Key)))
		own := first(t, examine(t, config.DefaultCluster("prod", config.KubeconfigConnection(auth.KubeconfigRef{Path: laptop}))), "credential")
		found := append(d.userCertificates(t.Context(), cfg), own)
		for _, got := range found {
			if len(found) != 2 || got.Verdict != step.want || step.want == Warning && !strings.HasSuffix(got.Do, "kuberelay kubeconfig --client=alice") {
				t.Errorf("for %v: %+v among %d findings, want %s", step.lifetime, got, len(found), step.want)
			}
		}
	}
	write(t, filepath.Join(f.dir, issued.Directory, "1.json"), "")
	if found := d.userCertificates(t.Context(), cfg); len(found) != 1 || !strings.Contains(found[0].Text, "1.json is damaged") {
		t.Errorf("with a damaged record: %+v", found)
	}
	write(t, f.path(authority.RecordDirectory+"/"+authority.CopyMarker), "")
	if found := d.userCertificates(t.Context(), cfg); found != nil {
		t.Errorf("a copy of the record is examined: %+v", found)
	}
}

func TestDrainedHostsAreNamed(t *testing.T) {
	found := new(doctor).statusFindings(admin.Status{DrainedSince: time.Now(), Peers: []admin.PeerStatus{
		{Name: "a", Self: true, State: admin.PeerAlive, Drained: true}, {Name: "b", State: admin.PeerAlive, Drained: true}, {Name: "c", State: admin.PeerAlive},
	}})
	found = slices.DeleteFunc(found, func(f Finding) bool { return f.Verdict == OK })
	if len(found) != 2 || !strings.Contains(found[0].Do, "kuberelay hosts undrain") || found[1].Of != "peer b" {
		t.Errorf("%+v", found)
	}
}
