package login

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// oddSecret changes if it is not encoded for the header (RFC 6749 §2.3.1).
const oddSecret = fakeissuer.Canary + "a+b:c%d ä"

// requireSecret makes every endpoint take oddSecret by one method only, and counts the refusals.
func requireSecret(f *fixture, method string, status int, refusal string) (refused *int) {
	refused = new(int)
	f.ClientSecret = secret.New(oddSecret)
	f.front(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost {
			return false
		}
		id, encoded, inHeader := r.BasicAuth()
		if inHeader && r.Form.Has("client_secret") {
			f.t.Errorf("%s gets the secret in two ways", r.URL.Path)
		}
		sent := r.Form.Get("client_secret")
		if method == secretInHeader {
			sent, _ = url.QueryUnescape(encoded)
			r.Form.Set("client_id", id)
		}
		if sent == oddSecret {
			return false
		}
		*refused++
		return reply(w, status, refusal)
	})
	return refused
}

func TestTheClientIsAuthenticatedAtEveryEndpoint(t *testing.T) {
	const invalid = `{"error":"invalid_client"}`
	both := []string{secretInHeader, secretInBody}
	for name, c := range map[string]struct {
		listed  []string
		method  string
		status  int
		refusal string
		refused int
	}{
		"only the header is listed":          {[]string{secretInHeader}, secretInHeader, 401, invalid, 0},
		"only the body is listed":            {[]string{secretInBody}, secretInBody, 401, invalid, 0},
		"nothing is listed":                  {nil, secretInHeader, 401, invalid, 0},
		"registered for the body":            {both, secretInBody, 401, invalid, 0},
		"registered for the header":          {both, secretInHeader, 400, invalid, 1},
		"refused without an error response":  {both, secretInHeader, 401, "Unauthorized", 1},
		"the body, though nothing is listed": {nil, secretInBody, 400, `{"error":"invalid_request","error_description":"client_secret is missing"}`, 1},
	} {
		life := func(t *testing.T, f *fixture) {
			t.Helper()
			f.issuer.Document = func(d map[string]any) { d["token_endpoint_auth_methods_supported"] = c.listed }
			refused := requireSecret(f, c.method, c.status, c.refusal)
			f.mustToken()
			f.later(2 * time.Hour)
			f.mustToken()
			if _, err := f.End(t.Context()); err != nil {
				t.Error(err)
			}
			f.called("refresh_token", 1)
			f.called("/revoke", 1)
			if *refused != c.refused {
				t.Errorf("refused %d times, want %d", *refused, c.refused)
			}
		}
		t.Run(name+", in the browser", func(t *testing.T) { life(t, newFixture(t)) })
		t.Run(name+", on another device", func(t *testing.T) { withoutBrowser(t, life) })
	}
}

func TestAWrongSecret(t *testing.T) {
	f := newFixture(t)
	requireSecret(f, secretInHeader, 401, `{"error":"invalid_client"}`)
	f.ClientSecret = secret.New(fakeissuer.Canary + "wrong")
	f.fails("invalid_client; check --client-id and the secret in --client-secret-file")
}

func FuzzAnswer(f *testing.F) {
	f.Add(400, `{"error":"a\u001b","error_description":"b\n","error_uri":"https://c"}`)
	f.Add(200, `{"device_code":"d","interval":"1e400","expires_in":-3}`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		var d device
		if err := decode(status, []byte(body), &d); err != nil && strings.ContainsAny(err.Error(), "\x1b\n\r") {
			t.Errorf("a control character in %q", err)
		}
		if wait := seconds(d.Interval, defaultInterval); wait < time.Second || wait > loginTimeout {
			t.Errorf("an interval of %v", wait)
		}
	})
}
