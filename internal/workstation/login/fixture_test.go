package login

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// terminal is what a person reads.
type terminal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *terminal) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *terminal) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// fixture is a person with a browser, and an issuer.
type fixture struct {
	*Login
	t      *testing.T
	issuer *fakeissuer.Issuer
	screen *terminal
	late   time.Duration // how far this machine's clock is ahead
	pages  chan string   // the last pages that the browser shows
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, issuer: fakeissuer.Start(t), screen: &terminal{}, pages: make(chan string, 10)}
	f.Login = &Login{
		Issuer: f.issuer.URL, ClientID: fakeissuer.ClientID, Scopes: []string{"email", "groups"}, Roots: f.issuer.Roots(),
		Directory: filepath.Join(t.TempDir(), "logins"), Person: true, Terminal: f.screen,
		now: func() time.Time { return time.Now().Add(f.late) },
	}
	f.Browser = func(_ context.Context, page string) error { f.open(page); return nil }
	return f
}

// open opens a page in the browser, in the background.
func (f *fixture) open(page string) {
	go func() {
		_, text := f.issuer.Browse(page)
		f.pages <- text
	}()
}

// leads returns the issuer's page to which the one that the browser gets redirects.
func (f *fixture) leads(page string) *url.URL {
	f.t.Helper()
	answer, err := http.DefaultTransport.RoundTrip(httptest.NewRequestWithContext(f.t.Context(), http.MethodGet, page, nil))
	if err != nil {
		f.t.Error(err)
		return &url.URL{}
	}
	defer answer.Body.Close()
	to, err := answer.Location()
	if err != nil {
		f.t.Errorf("HTTP status %d: %v", answer.StatusCode, err)
		return &url.URL{}
	}
	return to
}

// mustToken returns the ID token.
func (f *fixture) mustToken() string {
	f.t.Helper()
	token, err := f.Token(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	if token.Person != "alice@example.org" || strings.Contains(f.screen.String(), "no refresh token") {
		f.t.Errorf("%+v, want Alice's, with a refresh token", token)
	}
	return token.Value.Reveal()
}

// fails checks that there is no token, and that nothing says a secret.
func (f *fixture) fails(want string) {
	f.t.Helper()
	token, err := f.Token(f.t.Context())
	if err == nil || !token.Value.IsEmpty() || !strings.Contains(err.Error(), want) {
		f.t.Errorf("%v, want %q", err, want)
	}
	f.silent(err)
}

// silent checks that neither an error nor the terminal has a secret or a
// character that controls the terminal.
func (f *fixture) silent(err error) {
	f.t.Helper()
	said := f.screen.String()
	if err != nil {
		said += err.Error()
	}
	// The PKCE challenge is a hash in base64, and can contain the first letters of a JWT by chance.
	said = regexp.MustCompile(`code_challenge=[\w-]{43}&`).ReplaceAllString(said, "")
	if strings.Contains(said, fakeissuer.Canary) || strings.Contains(said, "eyJ") || strings.Contains(said, "\x1b") {
		f.t.Errorf("a secret or a control character in %q", said)
	}
}

func (f *fixture) called(what string, want int) {
	f.t.Helper()
	if n := f.issuer.Calls(what); n != want {
		f.t.Errorf("%s was called %d times, want %d", what, n, want)
	}
}

// file returns the path of the only login.
func (f *fixture) file() string {
	f.t.Helper()
	all, err := filepath.Glob(filepath.Join(f.Directory, "*.json"))
	if err != nil || len(all) != 1 {
		f.t.Fatalf("%v, %v, want one login", all, err)
	}
	return all[0]
}

// front puts a handler in front of the issuer, for kuberelay's own calls. If the handler returns
// false, the issuer answers.
func (f *fixture) front(handle func(http.ResponseWriter, *http.Request) bool) {
	f.client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		if err := r.ParseForm(); err != nil {
			return nil, err
		}
		if !handle(w, r) {
			f.issuer.ServeHTTP(w, r)
		}
		if err := r.Context().Err(); err != nil {
			return nil, err
		}
		return w.Result(), nil
	})}
}

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// reply answers with JSON, and returns true.
func reply(w http.ResponseWriter, status int, body string) bool {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(body))
	return true
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}
