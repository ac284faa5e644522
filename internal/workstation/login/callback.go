package login

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// callbackPath is where the issuer redirects the browser.
const callbackPath = "/callback"

// shutdownTimeout is how long the callback server may take to send its last page.
const shutdownTimeout = 2 * time.Second

var callbackGuard = guard.At("login callback")

// byBrowser has the person log in with a browser on this machine, which the
// issuer redirects back to a loopback port (RFC 8252 §7.3).
func (i *issuer) byBrowser(ctx context.Context) (entry, error) {
	l, err := loopback(ctx, i.CallbackHost, i.CallbackPort)
	if err != nil {
		return entry{}, fmt.Errorf("no port for the browser's redirect: %w", err)
	}
	address, port, _ := net.SplitHostPort(l.Addr().String())
	c := &callback{
		issuer: i, ctx: ctx, host: net.JoinHostPort(cmp.Or(i.CallbackHost, address), port), done: make(chan result, 1),
	}
	first := c.begin(i.newRequest())
	if c.sameUser, err = i.userCheck(ctx, l); err != nil {
		l.Close()
		return entry{}, fmt.Errorf("the port for the browser's redirect: %w", err)
	}
	server := &http.Server{Handler: c, ConnContext: c.connected, ReadHeaderTimeout: callTimeout, MaxHeaderBytes: 64 << 10}
	served := guard.ErrPanicked // replaced unless Serve panics
	callbackGuard.Go(func() { served = server.Serve(l) }, func() { c.finish(entry{}, served) })
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
	}()
	c.openLoginPage(ctx, first.page, l.Addr())
	select {
	case r := <-c.done:
		if r.err == nil && c.sameUser == nil { // another user's browser may have completed the login
			fmt.Fprintf(c.Terminal, "The browser has logged in as %s. If that is not you, run kuberelay logout.\n", r.entry.Person)
		}
		return r.entry, r.err
	case <-ctx.Done():
		return entry{}, context.Cause(ctx)
	}
}

// loopback listens on a loopback address, IPv4 if there is one. If the port is in use there, only the host
// localhost falls back to IPv6, because the redirect URI then stays the one that the issuer knows.
func loopback(ctx context.Context, host string, port int) (net.Listener, error) {
	var listen net.ListenConfig
	l, err := listen.Listen(ctx, "tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err == nil {
		return l, nil
	}
	if host != "localhost" && neterr.Of(err) == neterr.AddressInUse {
		return nil, fmt.Errorf("%w: stop the program that uses the port, or choose another with --callback-port", err)
	}
	if l, second := listen.Listen(ctx, "tcp6", net.JoinHostPort("::1", strconv.Itoa(port))); second == nil {
		return l, nil
	}
	return nil, err
}

// openLoginPage opens the issuer's page, or has the person open it.
func (c *callback) openLoginPage(ctx context.Context, page string, l net.Addr) {
	// All users of the machine can read the browser's arguments, so these do not have the state.
	if c.Browser != nil && c.Browser(ctx, "http://"+c.host+"/") == nil {
		fmt.Fprintf(c.Terminal, "Log in to %s in your browser. If no page has opened, open this one:\n\n  %s\n\n",
			c.Issuer, page)
		fmt.Fprintln(c.Terminal,
			"If that browser cannot reach this machine, press Ctrl-C, and run kuberelay login with --browser=false.")
		return
	}
	_, port, _ := net.SplitHostPort(l.String())
	fmt.Fprintf(c.Terminal, "To log in, open this page in a browser:\n\n  %s\n\n"+
		"For a browser on another machine, you can first run there: ssh -L %s:%s THIS-MACHINE\n"+
		"If the browser ends at a page that it cannot load, %s\n", page, port, l, c.offerPaste())
}

// callback receives the browser's responses.
type callback struct {
	*issuer
	ctx      context.Context      // the login's context, which outlives the browser's request
	host     string               // host:port of the redirect URI
	sameUser func(net.Conn) error // see userCheck
	current  atomic.Pointer[visit]
	done     chan result // has room for the first result
	reading  sync.Once   // starts readPasted
}

// visit is one round trip of the browser to the issuer's page. Its response is accepted once.
type visit struct {
	request
	page                   string
	state, nonce, verifier string
	answered               atomic.Bool
}

// begin creates an authentication request (OpenID Connect Core 1.0 §3.1.2.1), and makes it the current visit.
func (c *callback) begin(r request) *visit {
	v := &visit{request: r, state: rand.Text(), nonce: rand.Text(), verifier: oauth2.GenerateVerifier()}
	q := r.form()
	challenge(q, v.verifier)
	q.Set("response_type", "code")
	q.Set("redirect_uri", c.redirectURI())
	q.Set("state", v.state)
	q.Set("nonce", v.nonce)
	if prompt := r.prompt(); prompt != "" {
		q.Set("prompt", prompt)
	}
	page, _ := url.Parse(c.AuthorizationURL) // discover has validated it
	for name, values := range page.Query() { // RFC 6749 §3.1: keep the endpoint's query, without duplicates
		if !q.Has(name) {
			q[name] = values
		}
	}
	page.RawQuery = q.Encode()
	page.Fragment = ""
	v.page = page.String()
	c.current.Store(v)
	return v
}

func (c *callback) redirectURI() string { return "http://" + c.host + callbackPath }

type result struct {
	entry entry
	err   error
}

func (c *callback) finish(e entry, err error) {
	select {
	case c.done <- result{e, err}:
	default:
	}
}

// ServeHTTP accepts only requests that belong to this login, so that another page or program can neither
// abort the login nor inject its own authorization code.
func (c *callback) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	v := c.current.Load()
	otherUser, _ := r.Context().Value(otherUserKey{}).(error)
	knownPath := r.URL.Path == callbackPath || r.URL.Path == "/"
	switch why := c.mismatch(v, q); {
	case r.Method != http.MethodGet || r.Host != c.host || !knownPath:
		http.NotFound(w, r)
		return
	case otherUser != nil:
		c.refuse(w, otherUser.Error(), c.otherUserAdvice(r.URL.Path))
		return
	case r.URL.Path == "/":
		redirect(w, r, v.page)
		return
	case why != "":
		c.refuse(w, why, "Use the page that the terminal shows.")
		return
	case !v.answered.CompareAndSwap(false, true):
		show(w, http.StatusConflict, "This login is already over. You can close this page.")
		return
	}
	e, err := c.exchange(v, q)
	if next, ok := v.reduced(err); ok {
		redirect(w, r, c.begin(next).page)
		return
	}
	if err != nil {
		show(w, http.StatusBadGateway, "The login failed: "+err.Error()+".")
	} else {
		show(w, http.StatusOK, "You are logged in as "+e.Person+" and can close this page.")
	}
	c.finish(e, err)
}

// mismatch returns why a response does not belong to a visit, or "" if it does.
func (c *callback) mismatch(v *visit, response url.Values) string {
	switch {
	case subtle.ConstantTimeCompare([]byte(response.Get("state")), []byte(v.state)) != 1:
		return "the state differs"
	case response.Has("iss") && response.Get("iss") != c.Issuer: // RFC 9207
		return "it is from issuer " + strconv.Quote(sanitize(response.Get("iss")))
	}
	return ""
}

// otherUserAdvice is the advice for a request that came from another Unix user. That also happens with the
// person's own browser if the system relays its connections, as for WSL and containers.
func (c *callback) otherUserAdvice(path string) string {
	advice := "If this was your own browser, " + c.offerPaste() + "."
	if path != callbackPath {
		advice = "If this was your own browser, log in at the page that the terminal shows. When the browser is refused once more, " + c.offerPaste() + "."
	}
	if c.Browser != nil && c.DeviceURL != "" {
		advice += " Or log in with a code: kuberelay login --browser=false"
	}
	return advice
}

func (c *callback) refuse(w http.ResponseWriter, why, advice string) {
	fmt.Fprintf(c.Terminal, "Refused a response that does not belong to this login: %s. Still waiting for the right one. %s\n",
		why, advice)
	show(w, http.StatusBadRequest, "This response does not belong to the login that is in progress: "+why+". "+advice)
}

// exchange gets the tokens for the code in an authentication response (RFC 6749 §4.1.2 and §4.1.3).
func (c *callback) exchange(v *visit, response url.Values) (entry, error) {
	if code := response.Get("error"); code != "" {
		return entry{}, fmt.Errorf("the login at %s failed: %w", c.Issuer,
			&failure{Code: code, Description: response.Get("error_description"), Page: response.Get("error_uri")})
	}
	if response.Get("code") == "" {
		return entry{}, fmt.Errorf("the login at %s failed: the response has neither a code nor an error", c.Issuer)
	}
	var got tokens
	err := c.call(c.ctx, c.TokenURL, url.Values{
		"grant_type": {"authorization_code"}, "code": {response.Get("code")},
		"redirect_uri": {c.redirectURI()}, "code_verifier": {v.verifier},
	}, &got)
	if err != nil {
		return entry{}, fmt.Errorf("%s issues no token for this login: %w%s", c.Issuer, explain(c.ctx, err), c.advice(err))
	}
	return c.verify(c.ctx, got, v.nonce)
}

func redirect(w http.ResponseWriter, r *http.Request, page string) {
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, page, http.StatusFound)
}

// show writes a page of one sentence.
func show(w http.ResponseWriter, code int, text string) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Referrer-Policy", "no-referrer") // The page's URL has the code.
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	fmt.Fprintf(w, "<!doctype html><title>kuberelay</title><p>%s</p>\n", html.EscapeString(text))
}
