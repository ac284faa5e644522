package forward

import (
	"net/http"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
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
