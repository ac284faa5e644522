package login

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// The ways to send a client's secret (OpenID Connect Core 1.0 §9).
const (
	secretInHeader = "client_secret_basic"
	secretInBody   = "client_secret_post"
)

// firstMethod chooses how to send the client secret, given the issuer's supported methods. The default is
// the header (OpenID Connect Discovery 1.0 §3). If both are listed, the body is preferred, because Dex's
// device flow reads only the body.
func firstMethod(supported []string) string {
	if slices.Contains(supported, secretInBody) {
		return secretInBody
	}
	return secretInHeader
}

// tokens is the response of the token endpoint (RFC 6749 §5.1), without the access token, which
// kuberelay does not use.
type tokens struct {
	ID      string `json:"id_token"`
	Refresh string `json:"refresh_token"`
}

// call posts a form to one of the issuer's endpoints as the client, and decodes the response into
// result, unless that is nil. An error response is a *failure.
//
// An issuer may accept only the method that was registered for this client, and its discovery document
// does not say which. So if client authentication fails, the other method is tried. That is safe, because
// a code or a refresh token is not consumed before the client is authenticated.
func (i *issuer) call(ctx context.Context, endpoint string, form url.Values, result any) error {
	err := i.post(ctx, endpoint, form, i.method, result)
	if i.ClientSecret.IsEmpty() || !failureOf(err).clientAuthFailed() {
		return err
	}
	other := secretInBody
	if i.method == secretInBody {
		other = secretInHeader
	}
	second := i.post(ctx, endpoint, form, other, result)
	if failureOf(second).clientAuthFailed() {
		return err
	}
	i.method = other
	return second
}

// post makes one request, in which the client is authenticated by one method (RFC 6749 §2.3).
func (i *issuer) post(ctx context.Context, endpoint string, form url.Values, method string, result any) error {
	form = maps.Clone(form)
	inHeader := !i.ClientSecret.IsEmpty() && method == secretInHeader
	if !inHeader || len(i.Methods) == 0 { // An issuer that lists no methods may look only here.
		form.Set("client_id", i.ClientID)
	}
	if !inHeader && !i.ClientSecret.IsEmpty() {
		form.Set("client_secret", i.ClientSecret.Reveal())
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Accept", "application/json")
	if inHeader {
		r.SetBasicAuth(url.QueryEscape(i.ClientID), url.QueryEscape(i.ClientSecret.Reveal())) // §2.3.1
	}
	response, err := i.http.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return &url.Error{Op: "Post", URL: endpoint, Err: err}
	}
	return decode(response.StatusCode, body, result)
}

// errInvalidJSON replaces the errors of encoding/json, which may quote a token.
var errInvalidJSON = errors.New("the response is not the JSON object that the specification describes")

// decode reads a response. Some issuers send an error response with the status 200.
func decode(status int, body []byte, result any) error {
	failed := failure{status: status}
	_ = json.Unmarshal(body, &failed) // without a code, the status counts
	switch {
	case failed.Code != "" || status/100 != 2:
		return &failed
	case result != nil && json.Unmarshal(body, result) != nil:
		return errInvalidJSON
	}
	return nil
}

// advice returns what to add to the message about a failed call, or "".
func (i *issuer) advice(err error) string {
	switch {
	case !failureOf(err).clientAuthFailed():
		return ""
	case i.ClientSecret.IsEmpty():
		return "; make " + i.ClientID + " a public client there, or give its secret with --client-secret-file"
	}
	return "; check --client-id and the secret in --client-secret-file"
}
