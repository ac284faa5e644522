package identify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
)

// fetch gets the issuer's configuration (OpenID Connect Discovery 1.0 §4) and its JWKS (RFC 7517). Its
// errors never quote a response body.
func (i *Issuer) fetch(ctx context.Context) (*keySet, error) {
	roots, _, err := pemcert.ReadIssuerCA(i.caFile) // again, since it may have changed
	if err != nil {
		return nil, fmt.Errorf("caFile %s: %w", i.caFile, err)
	}
	client := oidcclient.New(roots, fetchTimeout)
	body, header, err := get(ctx, client, strings.TrimSuffix(i.url, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	ahead := clockAhead(header, i.all.now())
	keysURL, err := i.keysURL(body)
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	if body, _, err = get(ctx, client, keysURL); err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	keys, err := parseKeys(body)
	if err != nil {
		return nil, fmt.Errorf("keys of %s: %w", printableText(keysURL, 200), err)
	}
	keys.ahead = ahead
	return keys, nil
}

// keysURL returns the JWKS URL from the issuer's discovery document.
func (i *Issuer) keysURL(document []byte) (string, error) {
	var metadata struct {
		Issuer  string `json:"issuer"`
		KeysURL string `json:"jwks_uri"`
	}
	if json.Unmarshal(document, &metadata) != nil || metadata.Issuer == "" {
		return "", oidcclient.WrongURL(errors.New("the response is not an issuer's configuration in JSON"))
	}
	if metadata.Issuer != i.url {
		err := fmt.Errorf("the issuer calls itself %s, and its URL must be configured exactly so, to the last slash",
			quoted(metadata.Issuer))
		return "", oidcclient.WrongURL(err)
	}
	if u, err := url.Parse(metadata.KeysURL); err != nil || u.Scheme != "https" || u.Host == "" {
		return "", fmt.Errorf("jwks_uri is %s, and must be an https URL", quoted(metadata.KeysURL))
	}
	return metadata.KeysURL, nil
}

// clockAhead returns how far the clock of a response's sender is ahead of now, or nil if the
// response has no Date. A cache keeps the original Date, and states in Age how long it has held the
// response (RFC 9111 §5.1).
func clockAhead(header http.Header, now time.Time) *time.Duration {
	date, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		return nil
	}
	ahead := date.Sub(now.Truncate(time.Second))
	// Some caches renew the Date and send an Age all the same.
	if age, err := strconv.ParseUint(header.Get("Age"), 10, 31); err == nil && ahead < 0 {
		ahead = min(ahead+time.Duration(age)*time.Second, 0)
	}
	return &ahead
}

func get(ctx context.Context, client *http.Client, url string) ([]byte, http.Header, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, nil, err
	}
	r.Header.Set("Accept", "application/json, application/jwk-set+json")
	resp, err := client.Do(r)
	if err != nil { // the error may quote the status line, or a certificate's names
		return nil, nil, oidcclient.Reworded(err, printableText(err.Error(), 400))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		err := fmt.Errorf("%s returned %s", printableText(url, 200), printableText(resp.Status, 100))
		if resp.StatusCode == http.StatusNotFound {
			err = oidcclient.WrongURL(err)
		}
		return nil, nil, err
	}
	body, err := io.ReadAll(resp.Body)
	return body, resp.Header, err
}
