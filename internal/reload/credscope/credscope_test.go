package credscope

import (
	"errors"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

func TestWhichCredentialsAreShared(t *testing.T) {
	client := func(fields string) string { return "clients: [{grants: [{credential: a}], " + fields + "}]" }
	oidc := func(fields string) string {
		return "issuers: [{name: i, managedClaims: [oid]}]\n" + client("match: [{oidc: {issuer: i, "+fields+"}}]")
	}
	for text, want := range map[string]bool{
		"credentials: [{name: a}]":                                            false,
		"credentials: [{serviceAccountToken: {credential: a}}]":               true,
		"clients: [{grants: [{credential: a}, {credential: a}]}]":             false,
		"clients: [{grants: [{credential: a}]}, {grants: [{credential: a}]}]": true,

		client("match: [{unixUser: ann}, {certificate: {commonName: ann}}]"): false,
		client("match: [{unixUser: ann}, {unixGroup: dev}]"):                 true,
		client("match: [{certificate: {organization: dev}}]"):                true,
		client("people: {}"): true,

		oidc("value: ann"):                        false,
		oidc("claims: {oid: ann}"):                false,
		oidc("claims: {email: ann, groups: dev}"): false,
		oidc("claim: groups, value: dev"):         true,
		oidc("claims: {hd: example.org}"):         true,
		oidc("patterns: {sub: 'a*'}"):             true,
	} {
		var cfg config.Configuration
		if _, err := strictyaml.Decode([]byte(text), &cfg); err != nil {
			t.Fatal(err)
		}
		if got := Shared(&cfg)["a"]; got != want {
			t.Errorf("shared is %t with %s", got, text)
		}
	}
}

// withCredentials returns a configuration in which two clients use the credential "shared".
func withCredentials(usable, unusable string) *config.Configuration {
	client := config.Client{Grants: []config.Grant{{Credential: "shared"}}}
	cfg := &config.Configuration{Clients: []config.Client{client, client}, UnusableCredentials: map[string]error{}}
	for name := range strings.FieldsSeq(usable + " " + unusable) {
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: name})
	}
	for name := range strings.FieldsSeq(unusable) {
		cfg.UnusableCredentials[name] = errors.New("empty")
	}
	return cfg
}

func TestWhichUnusableCredentialsStopAStart(t *testing.T) {
	for name, c := range map[string]struct {
		usable, unusable string
		starts           bool
	}{
		"the only one":   {"", "a", true},
		"half":           {"a shared", "c d", true},
		"more than half": {"a", "b c", false},
		"a shared one":   {"a b c", "shared", false},
	} {
		cfg := withCredentials(c.usable, c.unusable)
		if err := CheckStart(cfg); (err == nil) != c.starts {
			t.Errorf("%s: %v", name, err)
		}
		report := strings.Join(Problems(cfg), "\n")
		if strings.Contains(report, "a restart would fail") == c.starts {
			t.Errorf("%s: a reload reports %q", name, report)
		}
	}
}

func TestAReloadToleratesOnlyUnchangedEntries(t *testing.T) {
	running := withCredentials("a shared", "")
	next := withCredentials("", "a shared")
	if err := CheckReload(running, next); err != nil || len(Problems(next)) != 3 {
		t.Errorf("%v, with the problems %q", err, Problems(next))
	}
	next = withCredentials("", "a shared new")
	next.Credentials[0].TokenFile = "/changed"
	if err := CheckReload(running, next); err == nil || !strings.HasSuffix(err.Error(), ": a, new") {
		t.Errorf("%v, want the changed and the new entry refused", err)
	}
}
