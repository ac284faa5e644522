package issued

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const day = 24 * time.Hour

func write(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func keep(t *testing.T, dir, client string, leaf, authority *pki.Pair) Certificate {
	t.Helper()
	c, err := Keep(dir, client, slices.Concat(leaf.PEM, authority.PEM))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The file is version 1 of the stored format, as a release wrote it, and must never change.
func TestARecordOfVersion1Opens(t *testing.T) {
	all, err := Read("testdata/version1")
	if err != nil || len(all) != 1 {
		t.Fatalf("%+v, %v", all, err)
	}
	c := all[0]
	got := strings.Join([]string{c.Name, c.Client, c.CommonName, c.IssuedAt.Format(time.DateOnly), c.ExpiresAt.Format(time.DateOnly)}, " ")
	if want := "certificate:77719d5bef64b620eb88ca3694a15eef77ef7d0a@8f42ba8c alice alice 2026-12-27 2027-12-27"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestACertificatesClientIsFoundByItsName(t *testing.T) {
	const name = "certificate:77719d5bef64b620eb88ca3694a15eef77ef7d0a"
	for name, want := range map[revocable.Name]string{
		name: "alice", name + "@8f42ba8c": "alice", name + "@00000000": "", "certificate:1f": "", "certificate:../x": "",
	} {
		if got := Find("testdata/version1", name).Client; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestADiscardedCertificateLeavesTheOthers(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewAuthority("ca")
	first, second := keep(t, dir, "alice", ca.Issue("alice"), ca), keep(t, dir, "bob", ca.Issue("bob"), ca)
	if err := Discard(dir, second); err != nil {
		t.Fatal(err)
	}
	if all, err := Read(dir); err != nil || len(all) != 1 || all[0].Name != first.Name {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestTheRecordIsPublicAndHasNoKey(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewAuthority("ca")
	if all, err := Read(dir); all != nil || err != nil {
		t.Errorf("without a record: %v, %v", all, err)
	}
	bob, alice := ca.Issue("bob"), ca.Issue("alice")
	second, first := keep(t, dir, "bob", bob, ca), keep(t, dir, "alice", alice, ca)
	all, err := Read(dir)
	if err != nil || len(all) != 2 || all[0].Name != first.Name || all[1].Name != second.Name || identify.CheckCredentialName(first.Name) != nil {
		t.Fatalf("%+v, %v", all, err)
	}
	path := filepath.Join(dir, Directory, alice.SerialNumber.Text(16)+".json")
	text, _ := os.ReadFile(path)
	if info, err := os.Stat(path); err != nil || info.Mode()&0o044 != 0o044 || strings.Contains(string(text), "KEY") {
		t.Errorf("%v, %v: %s", info, err, text)
	}
}

func TestADamagedFileHidesNoOther(t *testing.T) {
	ca := pki.NewAuthority("ca")
	for content, want := range map[string]string{
		"{":                          "is damaged",
		`{"version":1,"chain":"no"}`: "is damaged",
		`{"version":2,"chain":[]}`:   "has format version 2",
	} {
		dir := t.TempDir()
		alice := ca.Issue("alice")
		keep(t, dir, "alice", alice, ca)
		good := filepath.Join(dir, Directory, alice.SerialNumber.Text(16)+".json")
		text, _ := os.ReadFile(good)
		write(t, good, []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")))
		write(t, filepath.Join(dir, Directory, "notes.txt"), nil)
		bad := write(t, filepath.Join(dir, Directory, "1.json"), []byte(content))
		if all, err := Read(dir); len(all) != 1 || err == nil || !strings.HasPrefix(err.Error(), bad+" "+want) {
			t.Errorf("with %s: %d certificates and %v, want 1 and %q", content, len(all), err, want)
		}
	}
}

func TestARecordThatCannotBeWrittenIsAnError(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewAuthority("ca")
	write(t, filepath.Join(dir, Directory), nil)
	if _, err := Keep(dir, "alice", slices.Concat(ca.Issue("alice").PEM, ca.PEM)); err == nil || !strings.Contains(err.Error(), "is not handed out") {
		t.Errorf("Keep: %v", err)
	}
	if _, err := Read(dir); err == nil {
		t.Error("Read: no error")
	}
}

func TestTheStateOfACertificate(t *testing.T) {
	now, dir := time.Now(), t.TempDir()
	ca, former := pki.NewAuthority("ca"), pki.NewAuthority("former")
	issue := func(by *pki.Pair, name string, left time.Duration) Certificate {
		return keep(t, dir, "renamed", by.Issue(name, pki.Until(now.Add(left))), by)
	}
	alice, ann, listed := issue(ca, "alice", 31*day), issue(ca, "ann", 31*day), issue(ca, "alice", 31*day)
	match := func(name string) identify.Match {
		return identify.Match{Certificate: &identify.CertificateMatch{CommonName: name}}
	}
	cfg := &config.Configuration{
		Clients: []config.Client{
			{Name: "team", People: &identify.People{Prefix: "corp:"}, Match: []identify.Match{match("ann"), match("alice"), {UnixUser: "bob"}}},
			{Name: "alice", Match: []identify.Match{match("alice")}},
		},
		Listeners: []config.Listener{{}, {TLS: &config.ListenerTLS{
			ClientCAFile:  write(t, filepath.Join(dir, "ca.crt"), ca.PEM),
			ClientCRLFile: write(t, filepath.Join(dir, "ca.crl"), ca.RevocationList(now.Add(-day), now.Add(day), listed.leaf)),
		}}},
	}
	revoked := func(name string, until time.Time) *admin.Status {
		return &admin.Status{Clients: []admin.ClientStatus{{Name: name, Revoked: true, RevokedUntil: until}, {Name: "other"}}, ClientsTotal: 5000}
	}
	var never time.Time
	for name, tc := range map[string]struct {
		c      Certificate
		status *admin.Status
		want   State
		until  time.Time
	}{
		"it lasts":                         {alice, revoked("team", never), Valid, never},
		"it expires soon":                  {issue(ca, "alice", 29*day), &admin.Status{}, Expiring, never},
		"it has expired":                   {issue(ca, "alice", -time.Second), nil, Expired, never},
		"its authority was replaced":       {issue(former, "alice", day), nil, Untrusted, never},
		"it is revoked":                    {alice, revoked(alice.Name, never), Revoked, never},
		"by its serial number, for a day":  {alice, revoked(alice.serial(), now.Add(day)), Revoked, now.Add(day)},
		"a revocation list names it":       {listed, nil, Revoked, never},
		"its client is revoked":            {alice, revoked("alice", never), ClientRevoked, never},
		"its person is revoked":            {ann, revoked("team/corp:ann", never), ClientRevoked, never},
		"its client was removed":           {issue(ca, "carol", day), nil, NoClient, never},
		"the process does not answer":      {alice, nil, Unknown, never},
		"the status has all revocations":   {alice, &admin.Status{Clients: []admin.ClientStatus{{Name: "x", Revoked: true}}, ClientsTotal: 2000, RevokedTotal: 1}, Valid, never},
		"the status has only busy clients": {alice, &admin.Status{Clients: []admin.ClientStatus{{Watches: 1}}, ClientsTotal: 2}, Unknown, never},
	} {
		all := []Certificate{tc.c}
		Assess(all, cfg, tc.status, now)
		got := &all[0]
		if got.State != tc.want || !got.RevokedUntil.Equal(tc.until) {
			t.Errorf("%s: %s until %v, want %s until %v", name, got.State, got.RevokedUntil, tc.want, tc.until)
		}
		if refused := tc.want == ClientRevoked || tc.want == Revoked; refused && (got.State.MayWork() || tc.status != nil && !got.CoveredBy(tc.status.Clients[0].Name)) {
			t.Errorf("%s: may work, or is not covered by its revocation", name)
		}
	}
}

func TestARecordIsCopiedWithoutOldCertificates(t *testing.T) {
	from, to, ca := t.TempDir(), t.TempDir(), pki.NewAuthority("ca")
	expired := pki.Until(time.Now().Add(-time.Minute))
	synctest.Test(t, func(t *testing.T) { // the record is sorted by the time of issue
		keep(t, from, "alice", ca.Issue("alice", expired), ca)
	})
	want := []string{
		keep(t, from, "alice", ca.Issue("alice"), ca).Name,
		keep(t, from, "bob", ca.Issue("bob", expired), ca).Name,
		keep(t, to, "carol", ca.Issue("carol"), ca).Name,
	}
	write(t, filepath.Join(from, Directory, "1f.json"), []byte("{"))
	exported, err := Export(from, "first")
	if err == nil || CopyWarning(to) != "" {
		t.Errorf("a damaged file is not reported, or an own record counts as a copy: %v", err)
	}
	for range 2 {
		if err := Import(to, append(exported, []byte(`{"version": 2}`))); err == nil || !strings.Contains(err.Error(), "upgrade kuberelay") {
			t.Error(err)
		}
	}
	all, err := Read(to)
	var got []string
	for _, c := range all {
		got = append(got, c.Name)
	}
	if err != nil || !slices.Equal(got, want) || !strings.Contains(CopyWarning(to), " UTC, and lacks") {
		t.Errorf("got %v, want %v: %v; %s", got, want, err, CopyWarning(to))
	}
}
