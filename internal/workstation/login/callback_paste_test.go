package login

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// screenOf passes on each text that a person is shown.
type screenOf chan string

func (s screenOf) Write(p []byte) (int, error) { s <- string(p); return len(p), nil }

func (s screenOf) expect(t *testing.T, want string) string {
	t.Helper()
	text := <-s
	if !strings.Contains(text, want) {
		t.Errorf("the terminal shows %q, want %q", text, want)
	}
	return text
}

// logInElsewhere opens the page in a text, and returns the address to which the issuer sends the browser.
func (f *fixture) logInElsewhere(text string) string {
	request, _ := http.NewRequest(http.MethodGet, regexp.MustCompile(`https://\S+\?\S+`).FindString(text), nil)
	answer, err := (&http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.issuer.Roots()}, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		f.t.Error(err)
		return ""
	}
	defer answer.Body.Close()
	return answer.Header.Get("Location")
}

// withKeyboard starts a login, whose person the test plays.
func (f *fixture) withKeyboard() (screen screenOf, keys io.Writer, done chan error) {
	keyboard, typed := io.Pipe()
	f.t.Cleanup(func() { typed.Close() })
	screen, done = make(screenOf, 10), make(chan error, 1)
	f.Terminal, f.Keyboard = screen, keyboard
	go func() {
		_, err := f.New(f.t.Context())
		done <- err
	}()
	return screen, typed, done
}

// relayedBySystem makes every connection but the login's own first one another user's.
func (f *fixture) relayedBySystem() {
	var connections atomic.Uint32
	f.peer = func(net.Conn) peercred.Peer {
		return peercred.Peer{Known: true, UID: uint32(os.Geteuid()) + min(connections.Add(1)-1, 1)}
	}
}

func TestAnAnswerCanBePastedFromABrowserElsewhere(t *testing.T) {
	f := newFixture(t)
	f.Browser, f.NoCode = nil, true
	f.relayedBySystem()
	screen, keys, done := f.withKeyboard()
	address := f.logInElsewhere(screen.expect(t, "paste its address"))
	fmt.Fprint(keys, "\nhello\n")
	screen.expect(t, "not the issuer's response")
	fmt.Fprintln(keys, strings.Replace(address, "state=", "state=x", 1))
	screen.expect(t, "belongs to another login")
	if _, page := f.issuer.Browse(address); !strings.Contains(page, "paste its address") || strings.Contains(page, "--browser=false") {
		t.Errorf("the page says %s, want the one way that is left", page)
	}
	fmt.Fprint(keys, " "+address+"\r\n")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	f.called("/device", 0)
	f.mustToken()
}

func TestARelayedBrowserIsShownAWayOn(t *testing.T) {
	f := newFixture(t)
	f.relayedBySystem()
	opened := make(chan string, 1)
	f.Browser = func(_ context.Context, page string) error { opened <- page; return nil }
	screen, keys, done := f.withKeyboard()
	invitation := screen.expect(t, "in your browser")
	screen.expect(t, "--browser=false")
	_, page := f.issuer.Browse(<-opened)
	for _, want := range []string{"paste its address", "kuberelay login --browser=false"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page says %s, want %q", page, want)
		}
	}
	fmt.Fprintln(keys, f.logInElsewhere(invitation))
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestAnIssuerIsCheckedWithoutALogin(t *testing.T) {
	f := newFixture(t)
	if err := f.CheckIssuer(t.Context()); err != nil {
		t.Error(err)
	}
	if f.Roots = nil; f.CheckIssuer(t.Context()) == nil {
		t.Error("an issuer that cannot be verified passes")
	}
}
