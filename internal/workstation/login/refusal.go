package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// failure is an issuer's error response (RFC 6749 §4.1.2.1 and §5.2). Responses may contain
// tokens, so only these fields are quoted.
type failure struct {
	Code        string `json:"error"`
	Description string `json:"error_description"`
	Page        string `json:"error_uri"`
	status      int    // the HTTP status; 0 if the response came through the browser
}

func (f *failure) Error() string {
	text := sanitize(f.Code)
	if text == "" {
		text = fmt.Sprintf("HTTP status %d", f.status)
	}
	if f.Description != "" {
		text += ": " + sanitize(f.Description)
	}
	if isSecure(f.Page) {
		text += " (see " + sanitize(f.Page) + ")"
	}
	return text
}

// failureOf returns the error response in err, or an empty one.
func failureOf(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	return &failure{}
}

// is reports whether the error code is one of codes.
func (f *failure) is(codes ...string) bool { return slices.Contains(codes, f.Code) }

// mentions reports whether the description contains word, ignoring case. word must be in lower case.
func (f *failure) mentions(word string) bool {
	return strings.Contains(strings.ToLower(f.Description), word)
}

// clientAuthFailed reports whether the issuer could not authenticate the client. RFC 6749 §5.2 has
// invalid_client for that, but not all issuers use it.
func (f *failure) clientAuthFailed() bool {
	blamesClient := f.is("invalid_request") && f.mentions("client")
	unauthorized := f.is("", "unauthorized_client") && f.status == http.StatusUnauthorized
	return f.is("invalid_client") || blamesClient || unauthorized
}

// refusal is a response that cannot be used, and stays the same if the issuer is asked again.
type refusal struct{ text string }

func (r *refusal) Error() string { return r.text }

// isRefusal reports whether an error is permanent, so that a retry would not help.
func isRefusal(err error) bool {
	if errors.As(err, new(*refusal)) {
		return true
	}
	return errors.As(err, new(*failure)) && !isTemporary(err)
}

// isTemporary reports whether a call to the issuer failed in the network, or
// because the issuer is overloaded or down.
func isTemporary(err error) bool {
	f := failureOf(err)
	return errors.As(err, new(*url.Error)) || f.is("temporarily_unavailable", "server_error") ||
		f.status >= 500 || f.status == http.StatusTooManyRequests || f.status == http.StatusRequestTimeout
}

// explain turns the error of a call into a message for the terminal.
func explain(ctx context.Context, err error) error {
	if errors.As(err, new(*failure)) {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		if u.Timeout() {
			return fmt.Errorf("no response within %v", callTimeout)
		}
		err = u.Err
	}
	return errors.New(sanitize(err.Error()))
}

// maxShownText is how much of an issuer's text is shown.
const maxShownText = 300

// sanitize makes an issuer's text fit for a terminal: one short line without control
// characters.
func sanitize(text string) string { return message.Cut(message.OneLine(text), maxShownText) }
