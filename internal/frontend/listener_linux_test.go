package frontend

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestAListenerReportsWhenItsCertificateExpires(t *testing.T) {
	f := startSecure(t)
	conn := f.negotiate("http/1.1")
	defer conn.Close()
	want := conn.ConnectionState().PeerCertificates[0].NotAfter
	if own, clientCA := f.Expiries(); !own.Expires.Equal(want) || !clientCA.Expires.IsZero() {
		t.Errorf("expiries %v and %v, want %v and none", own, clientCA, want)
	}
	if own, _ := start(t, config.DefaultListener("plain", "127.0.0.1:0", "test")).Expiries(); !own.Expires.IsZero() {
		t.Errorf("a listener without TLS expires at %v", own)
	}
}

func TestAListenerOpensOnThePortOfTheOneThatItReplaces(t *testing.T) {
	old := start(t, config.DefaultListener("old", "127.0.0.1:0", "test"))
	c := config.DefaultListener("new", old.Addr().String(), "test")
	l := New(c, old.options)
	if err := errors.Join(l.Update(old.service(c)), l.Open(t.Context(), old.Listener)); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if l.Addr().String() != old.Addr().String() {
		t.Errorf("the listener is at %v, want %v", l.Addr(), old.Addr())
	}
}
