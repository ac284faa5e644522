package login

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/os/filelock"
)

const (
	// loginTimeout is how long a person may take to log in, and how long another
	// process waits for that.
	loginTimeout = 10 * time.Minute
	// leeway is how long before its expiry a token is no longer used, so that it is still valid on arrival.
	leeway = 30 * time.Second
	// renewRetryDelay is the wait after a failed renewal, as long as the old token is valid.
	renewRetryDelay = time.Minute
)

// Login is a person's login as one client of an issuer.
type Login struct {
	// Issuer is the issuer's URL, as the iss claim of its tokens has it; https.
	Issuer string

	// ClientID is the ID of the client at the issuer, which becomes the token's
	// audience.
	ClientID string

	// ClientSecret is for issuers that require a secret even from public clients.
	ClientSecret secret.String

	// Scopes are requested besides openid and offline_access.
	Scopes []string

	// OfflineAccess says whether the scope offline_access is requested. Default: if
	// Scopes has it, or as long as the issuer lists it and does not refuse it.
	OfflineAccess *bool

	// Prompt is the "prompt" parameter of a browser login; if it is "", none is sent. If offline_access
	// requires consent, "consent" is the default, and is added to "login" and "select_account".
	Prompt *string

	// Parameters are added to the request for a login; see [Parameters].
	Parameters url.Values

	// Roots verify the issuer's certificate. Default: the system's.
	Roots *x509.CertPool

	// CallbackPort is the loopback port to which the issuer redirects the browser.
	// Default: any free port.
	CallbackPort int

	// CallbackHost is the host in the redirect URI: "localhost", for issuers that
	// take no address. Default: the loopback address (RFC 8252 §8.3).
	CallbackHost string

	// Directory is where logins are kept. It is created if it is missing.
	Directory string

	// Person is true if the session is interactive: somebody reads Terminal and can log in.
	Person bool

	// Caller is the ID of the process that asks for the token; 0: unknown.
	Caller int

	// Terminal is for instructions and warnings.
	Terminal io.Writer

	// Browser opens a page in the person's browser; nil: there is none on this
	// machine.
	Browser func(ctx context.Context, url string) error

	// NoCode disables the device flow, even without a Browser.
	NoCode bool

	// Keyboard is where the person can paste the redirect URL if the browser cannot reach this process. It may be nil.
	Keyboard io.Reader

	// For tests; by default time.Now, a client with Roots, peercred.Of and fileperm.WriteSecret.
	now    func() time.Time
	client *http.Client
	peer   func(net.Conn) peercred.Peer
	save   func(path string, content []byte) error
}

// Token is a verified ID token.
type Token struct {
	Value   secret.String
	Expires time.Time
	Person  string // as the token names them, for display
}

// NobodyError means that a login is needed, but the session is not interactive.
type NobodyError struct {
	Issuer string
	Ended  error // why the previous login cannot be used; nil: there is none
}

func (e *NobodyError) Error() string {
	if e.Ended != nil {
		return fmt.Sprintf("the login to %s has ended (%v)", e.Issuer, e.Ended)
	}
	return "not logged in to " + e.Issuer
}

func (e *NobodyError) Unwrap() error { return e.Ended }

// Token returns the token of the existing login. It renews the token when half
// of its time is over or the issuer has withdrawn its key, and has the person
// log in if that is necessary.
func (l *Login) Token(ctx context.Context) (Token, error) {
	f, err := l.open()
	if err != nil {
		return Token{}, err
	}
	kept, err := f.read()
	if err != nil {
		return Token{}, err
	}
	var withdrawn string
	if kept.usable(l.clock()) && l.withdrawn(ctx, f, kept.IDToken) {
		withdrawn = kept.IDToken
		kept.IDToken = ""
	}
	if kept.fresh(l.clock()) {
		return kept.token(), nil
	}
	unlock, err := f.tryLock()
	if errors.Is(err, filelock.ErrLocked) {
		if kept.usable(l.clock()) {
			return kept.token(), nil // the other process is renewing it
		}
		unlock, err = l.wait(ctx, f)
	}
	if err != nil {
		return Token{}, err
	}
	defer unlock()
	if kept, err = f.read(); withdrawn != "" && kept.IDToken == withdrawn {
		kept.IDToken = ""
		l.store(f, kept)
	}
	if err != nil || kept.fresh(l.clock()) {
		return kept.token(), err
	}
	var ended error
	if kept.RefreshToken != "" {
		kept, ended = l.renew(ctx, f, kept, kept.Since)
		if ended == nil {
			return kept.token(), nil
		}
		if !kept.usable(l.clock()) && !isRefusal(ended) {
			return Token{}, ended
		}
	}
	if kept.usable(l.clock()) {
		return kept.token(), nil
	}
	if !l.Person {
		return Token{}, &NobodyError{l.Issuer, ended}
	}
	return l.logIn(ctx, f, kept)
}

// New has the person log in, and replaces the existing login.
func (l *Login) New(ctx context.Context) (Token, error) {
	f, err := l.open()
	if err != nil {
		return Token{}, err
	}
	unlock, err := l.wait(ctx, f)
	if err != nil {
		return Token{}, err
	}
	defer unlock()
	l.revokeIfExposed(ctx, f)
	return l.logIn(ctx, f, entry{}) // no previous entry: the caller reports who has logged in
}

// End deletes the login, and has the issuer revoke its refresh token. It
// returns false if there was none.
func (l *Login) End(ctx context.Context) (ended bool, err error) {
	f, err := l.open()
	if err != nil {
		return false, err
	}
	unlock, err := l.wait(ctx, f)
	if err != nil {
		return false, err
	}
	defer unlock()
	kept, unusable := f.read()
	var found salvaged
	if unusable != nil {
		found = f.salvage()
	}
	if ended, err = f.remove(); err != nil || !ended {
		return ended, err
	}
	switch {
	case unusable != nil:
		err = l.revokeSalvaged(ctx, found)
	case kept.RefreshToken != "":
		err = l.revoke(ctx, kept)
	}
	noRevocation := unusable == nil && errors.Is(err, errNoRevocation) // nobody else can have a private file's token
	if err != nil && !noRevocation {
		return true, fmt.Errorf("the login is deleted here, but %s may still accept its refresh token: %w", l.Issuer, err)
	}
	return true, nil
}

// logIn runs an interactive login, and prints a notice if the subject differs from the previous login's.
func (l *Login) logIn(ctx context.Context, f *file, before entry) (Token, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, fmt.Errorf("nobody has logged in to %s within %v",
		l.Issuer, loginTimeout))
	defer cancel()
	i, err := l.discover(ctx, before.Method)
	if err != nil {
		return Token{}, err
	}
	next, err := i.logIn(ctx)
	if err != nil {
		return Token{}, err
	}
	if before.Subject != "" && before.Subject != next.Subject {
		fmt.Fprintf(l.Terminal, "You are now logged in to %s as %s, and no longer as %s.\n",
			l.Issuer, next.Person, before.Person)
	}
	if next.RefreshToken == "" {
		fmt.Fprintf(l.Terminal, "note: the issuer gave no refresh token, so you must log in again at %s. To avoid that, %s.\n",
			next.Expires.Local().Format("15:04"), i.newRequest().refreshAdvice())
	}
	next.Since = l.clock()
	l.store(f, next)
	return next.token(), nil
}

// store writes the login to its file. A failure is only a warning, because the token is still valid.
func (l *Login) store(f *file, e entry) {
	if err := f.write(e); err != nil {
		fmt.Fprintf(l.Terminal, "warning: the login cannot be saved, so it will be needed again: %v\n", err)
	}
}

// wait waits until no other process logs in.
func (l *Login) wait(ctx context.Context, f *file) (unlock func(), err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, fmt.Errorf("another process has been logging in to %s for %v",
		l.Issuer, loginTimeout))
	defer cancel()
	return f.lock(ctx, func() {
		fmt.Fprintf(l.Terminal, "Waiting for another process that is logging in to %s.\n", l.Issuer)
	})
}

func (l *Login) clock() time.Time {
	if l.now != nil {
		return l.now()
	}
	return time.Now()
}
