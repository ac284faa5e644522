package identify

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestWatchKeepsKeysAndStateCurrent(t *testing.T) {
	f := newOIDCFixture(t)
	issuer := f.d.Issuers()[0]
	watch := func(after time.Duration, requests int) IssuerState {
		t.Helper()
		f.clock.advance(after)
		issuer.Watch()
		f.wantAsked(fmt.Sprint("after ", after), requests)
		return issuer.State()
	}
	f.down()
	if s := watch(0, 1); s.Keys != 0 || s.Err == nil || !s.Fetched.IsZero() || s.URL != f.URL {
		t.Errorf("down from the start: %+v", s)
	}
	f.up()
	f.want("a token, which need not wait for the next attempt", f.token, "")
	f.asked()
	watch(time.Minute-time.Second, 0)
	fetched := watch(time.Second, perFetch).Fetched
	f.down()
	if s := watch(time.Minute, 1); s.Keys != 1 || s.Err == nil || !s.Expires.Equal(fetched.Add(24*time.Hour)) {
		t.Errorf("down with keys: %+v", s)
	}
	watch(9*time.Second, 0)
	watch(time.Second, 1)
	if s := watch(24*time.Hour, 1); s.Keys != 0 {
		t.Errorf("down for a day: %+v", s)
	}
	f.up()
	if s := issuer.Fetch(t.Context()); s.Keys != 1 || s.Err != nil || s.Ahead == nil {
		t.Errorf("back: %+v", s)
	}
}

func TestAnIssuerInTroubleCostsOthersNothing(t *testing.T) {
	bad := newOIDCFixture(t)
	good := newIssuerServer(t, bad.clock)
	bad.d = newDirectory(t, []Client{single("alice", bad.match("email", "alice@example.org"), good.match("email", "alice@example.org"))},
		Options{OIDC: bad.issuers, Now: bad.clock.now})
	begun, release := bad.hang()
	waiting := make(chan string)
	go func() { waiting <- bad.refused(bad.token) }()
	<-begun
	for _, i := range bad.d.Issuers() {
		i.Watch()
		i.State()
	}
	bad.want("the first token of the other issuer", good.token(t, nil), "")
	select {
	case got := <-waiting:
		t.Fatalf("the issuer did not hang: %q", got)
	default:
	}
	release()
	if got := <-waiting; got != ReasonIssuerUnavailable {
		t.Errorf("the token of the issuer that hung: %q", got)
	}
	bad.want("the other issuer's token after that", good.token(t, nil), "")
}

func TestClockOfAnIssuer(t *testing.T) {
	now := newClock().now()
	for _, c := range []struct {
		date time.Duration
		age  string
		want time.Duration
	}{{45 * time.Second, "", 45 * time.Second}, {-time.Hour, "", -time.Hour}, {-time.Hour, "3600", 0}, {0, "3600", 0}} {
		header := http.Header{"Date": {now.Add(c.date).Format(http.TimeFormat)}, "Age": {c.age}}
		if got := clockAhead(header, now); got == nil || *got != c.want {
			t.Errorf("%v: %v, want %v", header, got, c.want)
		}
	}
	if got := clockAhead(http.Header{}, now); got != nil {
		t.Errorf("without a date: %v", *got)
	}
}
