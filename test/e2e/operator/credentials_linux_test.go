package operator

import (
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const year = 365 * 24 * time.Hour

var credentialFaults = []fault{
	{"the first host's certificates expire", func(t *testing.T, h, _ *host) {
		shorten(t, h, h)
		h.advice("certificate", h.path("relay.crt"))
		h.follow(h.advice("certificate", h.path("tls.crt")))
	}},
	{"another host's certificates expire", func(t *testing.T, first, second *host) {
		shorten(t, first, second)
		commands := second.advice("certificate", second.path("tls.crt")).commands()
		first.run(commands[0] + " $CONFIG")
		second.run(commands[1])
	}},
	{"a certificate lacks the host's name", func(t *testing.T, h, _ *host) {
		a, err := authority.Load(h.dir)
		must(t, err)
		chain, err := authority.ReadChain(h.path("tls.crt"))
		must(t, err)
		chain[0].IPAddresses = slices.DeleteFunc(chain[0].IPAddresses, net.ParseIP(h.address).Equal)
		other, err := a.Renew(chain[0], year)
		must(t, err)
		h.write("tls.crt", other)
		h.advice("certificate", "is not valid for "+h.address)
		h.run("kuberelay renew $CONFIG")
	}},
	{"a company's certificate expires", func(_ *testing.T, h, _ *host) {
		h.run("cp $DIR/tls.crt $DIR/tls.key .")
		company := pki.NewAuthority("company", pki.Until(time.Now().Add(year)))
		h.serveWith(company.Issue("relay", pki.Server(h.address), aYearAgo))
		h.advice("certificate", "with the CA that issued it, and replace "+h.path("tls.crt"))
		renewed := company.Issue("relay", pki.Server(h.address), pki.Until(company.NotAfter))
		renewed.PEM = slices.Concat(renewed.PEM, company.PEM)
		h.serveWith(renewed)
		h.follow(h.advice("kubeconfig", h.path("tls.crt"))) // The local users do not trust the company's CA yet.
		h.awaitHealth()
		h.run("cp tls.crt tls.key $DIR; kuberelay renew $CONFIG")
	}},
	{"a self-signed certificate expires", func(_ *testing.T, h, _ *host) {
		h.serveWith(pki.NewAuthority("kuberelay", pki.Server(h.address), aYearAgo))
		h.follow(h.advice("certificate", "--replace-self-signed"))
	}},
	{"an authority of clients expires", func(_ *testing.T, h, _ *host) {
		old := string(pki.NewAuthority("old", aYearAgo).PEM)
		h.edit("authority.crt", "-----END CERTIFICATE-----\n", "-----END CERTIFICATE-----\n"+old)
		h.advice("client-ca", h.path("authority.crt"))
		h.edit("authority.crt", old, "")
	}},
	{"a revocation list has expired", func(_ *testing.T, h, _ *host) {
		company, now := pki.NewAuthority("company", pki.Until(time.Now().Add(year))), time.Now()
		h.write("company.crt", company.PEM)
		h.write("company.crl", company.RevocationList(now.Add(-2*time.Hour), now.Add(-time.Hour)))
		own, companys := fmt.Sprintf("clientCAFile: %q", h.path("authority.crt")), "clientCAFile: "+h.path("company.crt")+", clientCRLFile: "+h.path("company.crl")
		h.edit("config.yaml", own, companys)
		h.advice("client-crl", h.path("company.crl"))
		h.write("company.crl", company.RevocationList(now.Add(-time.Hour), now.Add(year/2)))
		h.awaitHealth("same-configuration")
		h.edit("config.yaml", companys, own)
	}},
	{"an issuer's authority expires", func(t *testing.T, first, second *host) {
		issuer := fakeissuer.Start(t)
		client := fmt.Sprintf("\n- {name: ci, match: [{oidc: {issuer: %q, audience: a, claim: sub, value: s, caFile: %s}}]}", issuer.URL, first.path("issuer.crt"))
		first.write("issuer.crt", pki.NewAuthority("old", aYearAgo).PEM)
		first.edit("config.yaml", "\nclients:", "\nclients:"+client)
		f := first.advice("authority", first.path("issuer.crt"))
		first.write("issuer.crt", append(issuer.Authority(), pki.NewAuthority("next", pki.Until(time.Now().Add(year))).PEM...))
		first.follow(f)
		for _, left := range first.troubles("$CONFIG") {
			if left.Check == "authority" || left.Check == "keys" {
				t.Errorf("afterwards: %+v", left)
			}
		}
		first.edit("config.yaml", client, "")
	}},
	{"the token expires", func(t *testing.T, h, _ *host) {
		text, err := os.ReadFile(h.path("config.yaml"))
		must(t, err)
		account := regexp.MustCompile(`the service account (\S+)/(\S+),`).FindStringSubmatch(string(text))
		h.run("kubectl create token --duration=480h -n " + account[1] + " " + account[2] + " > token; cp token $DIR/prod.token")
		h.follow(h.advice("credential", "renew it in time"))
	}},
	{"a new user may not be impersonated", func(_ *testing.T, first, second *host) {
		for _, h := range []*host{first, second} {
			h.edit("config.yaml", "\nclients:", fmt.Sprintf("\nclients:\n- {name: carol, match: [{tokenSHA256: '%x'}], "+
				"grants: [{cluster: prod, credential: prod, impersonate: {user: carol}, policy: read-only}]}", sha256.Sum256([]byte(carolsToken))))
		}
		first.applyRoles(first.advice("impersonation", "carol"))
	}},
	{"a token is revoked", func(t *testing.T, h, _ *host) {
		h.run("echo " + carolsToken + " > carol.token; chmod 600 carol.token; kuberelay revoke $CONFIG carol")
		h.follow(h.adviceWith("$CONFIG --token-file=carol.token", "revocation", "carol"))
		if left := h.troubles("$CONFIG --token-file=carol.token"); len(left) > 0 {
			t.Errorf("afterwards: %+v", left)
		}
	}},
	{"a grant's user is empty", func(_ *testing.T, h, _ *host) {
		const token = "a-token-that-dave-has-for-these-tests"
		dave := fmt.Sprintf("\nclients:\n- {name: dave, match: [{tokenSHA256: '%x'}], "+
			`grants: [{cluster: prod, credential: prod, impersonate: {user: ""}, policy: read-only}]}`, sha256.Sum256([]byte(token)))
		h.run("echo " + token + " > dave.token; chmod 600 dave.token")
		h.edit("config.yaml", "\nclients:", dave)
		h.advice("configuration", "a setting is unsafe")
		h.adviceWith("$CONFIG --token-file=dave.token", "grant", "empty value")
		h.awaitOutput("kuberelay check $CONFIG 2>&1; echo", "impersonate.user")
		h.edit("config.yaml", dave, "\nclients:")
		h.run("kuberelay check $CONFIG && kuberelay reload $CONFIG")
	}},
	{"a kubeconfig's list of hosts is damaged", func(t *testing.T, h, _ *host) {
		const write, flags = "kuberelay kubeconfig $CONFIG --client=alice > $DIR/alice.kubeconfig", "--kubeconfig=$DIR/alice.kubeconfig"
		h.run(write)
		h.edit("alice.kubeconfig", "- https://", "- ftp://")
		h.adviceWith(flags, "hosts", "kuberelay kubeconfig")
		h.run(write)
		if left := h.troubles(flags); len(left) > 0 {
			t.Errorf("afterwards: %+v", left)
		}
	}},
	{"a user's certificate expires", func(t *testing.T, h, _ *host) {
		const flags = "--kubeconfig=bob.kubeconfig"
		h.run("kuberelay kubeconfig $CONFIG --client=bob --valid-for=24h > bob.kubeconfig")
		h.adviceWith(flags, "credential", "kuberelay kubeconfig --client=bob")
		_, command, _ := strings.Cut(h.advice("user-certificates", "bob").Do, ": ")
		h.run(command + " > bob.kubeconfig")
		if left := h.troubles(flags); len(left) > 0 {
			t.Errorf("afterwards: %+v", left)
		}
	}},
	{"the credential may do everything", func(_ *testing.T, h, _ *host) {
		h.run("kubectl create clusterrolebinding wider --clusterrole=cluster-admin --group=system:serviceaccounts")
		h.applyRoles(h.advice("excess", "delete the wider ones"))
		h.run("kubectl delete clusterrolebinding wider")
	}},
}

const carolsToken = "a-token-that-carol-has-for-these-tests"

// shorten makes a host's certificates due for renewal: they have a day left of a year.
func shorten(t *testing.T, first, h *host) {
	t.Helper()
	load := func(h *host, certificate, key string) *pki.Pair {
		pair, err := tls.LoadX509KeyPair(h.path(certificate), h.path(key))
		must(t, err)
		return &pki.Pair{Certificate: pair.Leaf, Key: pair.PrivateKey.(crypto.Signer)}
	}
	ca := load(first, "authority.crt", "authority.key")
	chain, err := os.ReadFile(first.path("authority.crt"))
	must(t, err)
	for _, name := range []string{"tls", "relay"} {
		old := load(h, name+".crt", name+".key")
		old.Certificate.NotBefore = time.Now().Add(-year)
		old.Certificate.NotAfter = time.Now().Add(24 * time.Hour)
		h.write(name+".crt", slices.Concat(pki.Sign(old.Certificate, old.Key, ca).PEM, chain))
	}
}

// aYearAgo makes a certificate of pki, which expires in a day, due for renewal.
var aYearAgo = pki.From(time.Now().Add(-year))

func (h *host) serveWith(p *pki.Pair) {
	h.write("tls.crt", p.PEM)
	h.write("tls.key", p.KeyPEM)
}

// applyRoles applies the output of the command that a finding names.
func (h *host) applyRoles(f finding) {
	h.t.Helper()
	h.run(regexp.MustCompile(`that (kuberelay rbac .*) prints`).FindStringSubmatch(f.Do)[1] + " > roles.yaml; kubectl apply -f roles.yaml")
}
