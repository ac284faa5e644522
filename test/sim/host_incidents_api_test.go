//go:build slow

package sim

import (
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"
)

// fleetAPI adds authentication and TokenRequests to a stage's API servers, and records their writes.
type fleetAPI struct {
	// These are set before the hosts start, and may be nil.
	serviceAccount *hostCredential // what a TokenRequest is for
	foreign        *apiServer      // belongs to another cluster

	foreignWrites atomic.Int64
	lastWriteID   atomic.Int64

	mu       sync.Mutex
	issued   int                    // guarded by mu
	accepted map[string]issuedToken // guarded by mu
	writes   map[string]int         // guarded by mu; how often each has arrived, by ID
}

type issuedToken struct {
	credential *hostCredential
	expires    time.Time
}

func newFleetAPI(s *stage) *fleetAPI {
	a := &fleetAPI{accepted: map[string]issuedToken{}, writes: map[string]int{}}
	synctest.Wait() // until the servers wait for connections
	for _, server := range s.servers {
		server.http.Handler = a.wrap(server, server.http.Handler)
	}
	return a
}

func (a *fleetAPI) wrap(server *apiServer, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		host, authenticated := a.authenticate(r)
		switch {
		case !authenticated:
			reply(w, http.StatusUnauthorized, status("Unauthorized", http.StatusUnauthorized, ""))
		case strings.HasSuffix(r.URL.Path, "/serviceaccounts/kuberelay/token"):
			a.serveTokenRequest(w, r)
		case server == a.foreign && r.URL.Path == identity:
			serveProbe(w, r, "another-cluster", true)
		default:
			a.recordWrite(server, r)
			r.Header.Set("Impersonate-Group", host) // a stageServer names this group in its response
			next.ServeHTTP(w, r)
		}
	}
}

// authenticate returns the host to which a request's token was issued. Health checks need no token.
func (a *fleetAPI) authenticate(r *http.Request) (host string, ok bool) {
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch token {
	case "":
		return "", isHealthCheck(r)
	case probeToken:
		return "", true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	issued, ok := a.accepted[token]
	if !ok {
		return "", false
	}
	return issued.credential.host, time.Now().Before(issued.expires)
}

// issue returns a new JWT.
func (a *fleetAPI) issue(c *hostCredential, lifetime time.Duration) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.issued++
	expires := time.Now().Add(lifetime).Truncate(time.Second)
	claims := fmt.Sprintf(`{"jti":"%d","exp":%d}`, a.issued, expires.Unix())
	var parts []string
	for _, part := range []string{`{"alg":"RS256"}`, claims, "signature"} {
		parts = append(parts, base64.RawURLEncoding.EncodeToString([]byte(part)))
	}
	token := strings.Join(parts, ".")
	a.accepted[token] = issuedToken{c, expires}
	return token
}

// reject invalidates the tokens that a credential has had so far. Open streams continue.
func (a *fleetAPI) reject(c *hostCredential) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.accepted, func(_ string, issued issuedToken) bool { return issued.credential == c })
}

func (a *fleetAPI) serveTokenRequest(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	c := a.serviceAccount
	c.tokenRequests.Add(1)
	fails, delay := c.fetchFault()
	if fails {
		reply(w, http.StatusForbidden, status("Forbidden", http.StatusForbidden, ""))
		return
	}
	select {
	case <-time.After(delay):
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, c.fetchResponse("authentication.k8s.io/v1", "TokenRequest"))
	case <-r.Context().Done():
	}
}

func (a *fleetAPI) recordWrite(server *apiServer, r *http.Request) {
	if r.Method != http.MethodPost || r.URL.Path != collection {
		return
	}
	if server == a.foreign {
		a.foreignWrites.Add(1)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.writes[r.Header.Get(requestHeader)]++
}

// arrivals returns how often the API servers have carried out a write.
func (a *fleetAPI) arrivals(id string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.writes[id]
}
