package forward

import (
	"net/http"
	"slices"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

var renewedLease = auth.CallerLease("renewed")

func TestWhichCredentialFollowsA401(t *testing.T) {
	for name, test := range map[string]struct {
		own  string
		want []string
	}{
		"kuberelay's credential is renewed":        {"", []string{"first", "renewed"}},
		"a client's own credential is not retried": {"Bearer own", []string{"own"}},
	} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			c.rules.newer = renewedLease
			r := c.request("GET "+podPath, "")
			r.HTTP.Header.Set("Authorization", test.own)
			var got []string
			for _, a := range c.serve(r, responds(http.StatusUnauthorized, "")) {
				got = append(got, a.token)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("the servers got the tokens %q, want %q", got, test.want)
			}
		})
	}
}

func TestAServerGetsOnlyTheCredentialThatIsMeantForIt(t *testing.T) {
	for name, test := range map[string]struct {
		first    serverReaction
		arrivals int
	}{
		"a retry gets the other credential": {closesConnection, 2},
		"a late read is not hedged":         {respondsLate, 1},
		"a failed read is not rescued":      {responds(http.StatusInternalServerError, ""), 1},
	} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			c.hedgeReads()
			c.rules.leaseAt = make(map[string]*auth.Lease)
			for _, u := range c.servers {
				c.rules.leaseAt[u.ID] = auth.CallerLease(u.ID)
			}
			got := c.serve(c.request("GET "+podPath, ""), test.first)
			if len(got) != test.arrivals {
				t.Errorf("sent %d times, want %d", len(got), test.arrivals)
			}
			for _, a := range got {
				if a.token != a.server {
					t.Errorf("%s got the token %q", a.server, a.token)
				}
			}
		})
	}
}

// leaseWithCertificate returns a lease that has only a new client certificate.
func leaseWithCertificate(t *testing.T) *auth.Lease {
	t.Helper()
	pair := pki.NewAuthority("ca").Issue("user", pki.Client())
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: "https://server", CertData: pair.PEM, KeyData: pair.KeyPEM}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	lease, err := k.Lease(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return lease
}

func TestWatchesAreIdenticalOnlyWithTheSameClientCertificate(t *testing.T) {
	const query = "watch=1&resourceVersion=5"
	ann := leaseWithCertificate(t)
	for name, second := range map[string]*auth.Lease{"the same one": ann, "another one": leaseWithCertificate(t)} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			c.Configure(Settings{Streams: stream.Config{Share: stream.ShareOn}, Hedge: c.Settings().Hedge})
			join := func(lease *auth.Lease, u *upstream.Upstream) (moved bool) {
				x := &exchange{Request: c.request("GET /api/v1/pods?"+query, ""), out: outgoing{query: "?" + query}}
				x.retry.Request = x.Request
				x.Lease = lease
				x.shared.watch = stream.NewWatch(query, "", x.Start)
				var next choice
				next.Attempt, next.ok = c.Pool.PickMember(u.ID, balancer.Request{})
				defer next.release()
				x.prepare(u)
				return x.shared.join(x, &next)
			}
			join(ann, c.servers[0])
			if moved := join(second, c.servers[1]); moved != (second == ann) {
				t.Errorf("the second watch moves to the server of the first: %t", moved)
			}
		})
	}
}

// An API server closes the whole connection after a 401.
func TestAWatchWithTheClientsOwnCredentialSharesNoConnection(t *testing.T) {
	for name, own := range map[string]string{"kuberelay's credential": "", "the client's own": "Bearer own"} {
		withScriptedCluster(t, name, 1, func(t *testing.T, c *scriptedCluster) {
			x := &exchange{Request: c.request("GET /api/v1/pods?watch=1", "")}
			x.HTTP.Header.Set("Authorization", own)
			x.prepare(c.servers[0])
			if got := x.sharesHTTP2(); got != (own == "") {
				t.Errorf("it shares a connection: %t", got)
			}
		})
	}
}
