package login

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// A token is refused once its issuer has withdrawn the key that signed it. client-go does not
// tell an exec plugin about a 401, so the login compares its token with the issuer's keys itself.
const (
	// A routine check delays a command that would most likely succeed, so it is rare and short.
	routineInterval, routineTimeout = time.Minute, time.Second
	// After a 401, client-go runs the plugin again. So a second call from one process is a
	// reason for an earlier check, which waits as long as kuberelay serve waits for an issuer.
	repeatInterval, repeatTimeout = 10 * time.Second, 5 * time.Second
	// failureBackoff multiplies the interval after a check without a response.
	failureBackoff = 10
)

// keyChecks is the content of the file next to a login that schedules the checks of its key.
// The file is written without a lock: a lost or damaged one only causes another check.
type keyChecks struct {
	Caller      int       `json:"caller"` // the process that last asked for the token
	KeysURL     string    `json:"keysURL"`
	NextRoutine time.Time `json:"nextRoutine"`
	NextRepeat  time.Time `json:"nextRepeat"`
}

// withdrawn reports whether the issuer publishes keys, and none of them has signed the token.
// It returns false if no check is due, or if the issuer does not respond in time.
func (l *Login) withdrawn(ctx context.Context, f *file, token string) bool {
	path := f.path + ".keys"
	var checks keyChecks
	if raw, err := fileperm.ReadSecret(path, bounded.File); err == nil {
		_ = json.Unmarshal(raw, &checks) // see keyChecks
	}
	defer func() {
		if raw, err := json.Marshal(checks); err == nil && bounded.File.Check(path) == nil {
			_ = os.WriteFile(path, raw, 0o600) // see keyChecks
		}
	}()
	next := &checks.NextRoutine
	interval := routineInterval
	timeout := routineTimeout
	if l.Caller != 0 && l.Caller == checks.Caller {
		next = &checks.NextRepeat
		interval = repeatInterval
		timeout = repeatTimeout
	}
	checks.Caller = l.Caller
	// A longer wait than any interval means that the clock was set back.
	if wait := next.Sub(l.clock()); wait > 0 && wait <= failureBackoff*interval {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	keys, err := l.fetchKeys(ctx, &checks)
	if err != nil {
		*next = l.clock().Add(failureBackoff * interval)
		checks.KeysURL = ""
		return false
	}
	*next = l.clock().Add(interval)
	if _, err = keys.VerifySignature(ctx, token); err != nil {
		checks.KeysURL = "" // The keys may have moved.
	}
	return err != nil
}

// fetchKeys returns the issuer's public keys (RFC 7517 §5); a response without any is an error.
// It saves their URL in checks, so that the next check takes only one request.
func (l *Login) fetchKeys(ctx context.Context, checks *keyChecks) (*oidc.StaticKeySet, error) {
	if checks.KeysURL == "" {
		i, err := l.discover(ctx, "")
		if err != nil {
			return nil, err
		}
		checks.KeysURL = i.KeysURL
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, checks.KeysURL, nil)
	if err != nil {
		return nil, err
	}
	response, err := l.httpClient().Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := decode(response.StatusCode, body, &set); err != nil {
		return nil, err
	}
	keys := &oidc.StaticKeySet{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(raw, &key) == nil && key.IsPublic() {
			keys.PublicKeys = append(keys.PublicKeys, key.Key)
		}
	}
	if len(keys.PublicKeys) == 0 {
		return nil, fmt.Errorf("issuer %s publishes no keys", l.Issuer)
	}
	return keys, nil
}
