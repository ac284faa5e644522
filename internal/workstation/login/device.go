package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"golang.org/x/oauth2"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

var (
	// errNoDeviceFlow means that the issuer does not allow this client the device flow.
	errNoDeviceFlow = errors.New("a login with a code is not possible")
	errCodeExpired  = errors.New("the code has expired: log in again")
)

const (
	defaultInterval = 5 * time.Second // between two polls (RFC 8628 §3.2)
	slowDown        = 5 * time.Second // what slow_down adds (§3.5)
	maxBackoff      = time.Minute     // caps the exponential backoff after failures
)

// device is a device authorization response (RFC 8628 §3.2).
type device struct {
	Code     string `json:"device_code"`
	UserCode string `json:"user_code"`
	Page     string `json:"verification_uri"`
	OldPage  string `json:"verification_url"` // as Google and Entra ID v1 call it
	FullPage string `json:"verification_uri_complete"`
	// These are seconds, which Entra ID v1 sends as strings.
	Lifetime json.Number `json:"expires_in"`
	Interval json.Number `json:"interval"`

	verifier string // the PKCE verifier; "" if the issuer requires none
}

// seconds converts n to a duration between one second and loginTimeout. If n is not positive, it returns fallback.
func seconds(n json.Number, fallback time.Duration) time.Duration {
	s, _ := n.Float64()
	if s <= 0 {
		return fallback
	}
	return time.Duration(min(max(s, 1), loginTimeout.Seconds()) * float64(time.Second))
}

// byDevice has the person log in on any device, with a code (RFC 8628).
func (i *issuer) byDevice(ctx context.Context) (entry, error) {
	r := i.newRequest()
	r.consent = false // this flow has no prompt
	for {
		e, err := i.byCode(ctx, r)
		var again bool
		if r, again = r.reduced(err); !again {
			return e, err
		}
	}
}

// byCode shows the person one code, and waits for the tokens.
func (i *issuer) byCode(ctx context.Context, r request) (entry, error) {
	d, err := i.authorizeDevice(ctx, r)
	if isTemporary(err) {
		return entry{}, fmt.Errorf("the device flow of issuer %s: %w", i.Issuer, explain(ctx, err))
	}
	if err != nil {
		return entry{}, fmt.Errorf("%w: %w", errNoDeviceFlow, err)
	}
	fmt.Fprintf(i.Terminal, "To log in, open this page on any device, and enter the code %s:\n\n  %s\n\n",
		sanitize(d.UserCode), d.Page)
	if isSecure(d.FullPage) { // §3.3.1
		fmt.Fprintf(i.Terminal, "Or open this one, and check that it shows the same code:\n\n  %s\n\n", d.FullPage)
	}
	got, err := i.poll(ctx, d)
	if failureOf(err).is("invalid_client", "unauthorized_client", "unsupported_grant_type", "invalid_request") {
		return entry{}, fmt.Errorf("%w: %w", errNoDeviceFlow, err) // some issuers report that only when polled
	}
	if err != nil {
		return entry{}, fmt.Errorf("the login at %s failed: %w", i.Issuer, err)
	}
	return i.verify(ctx, got, "")
}

// authorizeDevice asks for a code (RFC 8628 §3.1). PKCE is not part of this flow, so it is used
// only where the request fails without: Keycloak requires it of some clients in all flows.
func (i *issuer) authorizeDevice(ctx context.Context, r request) (*device, error) {
	d := &device{}
	form := r.form()
	err := i.call(ctx, i.DeviceURL, form, d)
	if f := failureOf(err); f.is("invalid_request") || f.mentions("code_challenge") {
		d.verifier = oauth2.GenerateVerifier()
		challenge(form, d.verifier)
		err = i.call(ctx, i.DeviceURL, form, d)
	}
	if d.Page = cmp.Or(d.Page, d.OldPage); err == nil && (!isSecure(d.Page) || d.UserCode == "" || d.Code == "") {
		err = errors.New("the response has no code with an https page")
	}
	return d, err
}

// poll asks for the tokens until the person has logged in (RFC 8628 §3.4 and §3.5). The interval
// counts from the previous response, and never shrinks.
func (i *issuer) poll(ctx context.Context, d *device) (tokens, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, seconds(d.Lifetime, loginTimeout), errCodeExpired)
	defer cancel()
	form := url.Values{"grant_type": {"urn:ietf:params:oauth:grant-type:device_code"}, "device_code": {d.Code}}
	if d.verifier != "" {
		form.Set("code_verifier", d.verifier)
	}
	for interval := seconds(d.Interval, defaultInterval); ; {
		select {
		case <-ctx.Done():
			return tokens{}, context.Cause(ctx)
		case <-time.After(interval):
		}
		var got tokens
		err := i.call(ctx, i.TokenURL, form, &got)
		switch f := failureOf(err); { // The code decides: issuers differ in the HTTP status.
		case err == nil:
			return got, nil
		case f.is("authorization_pending"):
			// The person has not finished logging in. Poll again at the same interval.
		case f.is("slow_down"):
			interval += slowDown
		case f.is("expired_token"):
			return tokens{}, errCodeExpired
		case isTemporary(err):
			interval = max(interval, backoff.Exponential(interval, maxBackoff, 1))
		default:
			return tokens{}, explain(ctx, err)
		}
	}
}
