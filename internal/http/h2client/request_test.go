package h2client

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"
)

func TestRequestEncoding(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		long := strings.Repeat("~", 3*frameSize)
		s.send(Request{Target: "/a%2Fb?watch=1", Host: "a:6443", Header: http.Header{
			"Authorization": {"Bearer a"}, "Accept": {"a", "b"}, "X-Long": {long}, "Te": {"gzip", "trailers"},
			"Connection": {"close"}, "Host": {"b"}, "Content-Length": {"1"},
		}})
		p := s.accept(http2.Setting{ID: http2.SettingHeaderTableSize})
		p.got("HEADERS 1")
		got := map[string]string{}
		for _, f := range p.fields {
			if got[f.Name] += f.Value; !f.Sensitive {
				t.Errorf("%s may be indexed", f.Name)
			}
		}
		want := map[string]string{
			":method": "GET", ":scheme": "https", ":authority": "a:6443", ":path": "/a%2Fb?watch=1",
			"authorization": "Bearer a", "accept": "ab", "x-long": long, "te": "trailers",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
	})
}

func TestAnInvalidRequestDoesNotTouchTheConnection(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		_ = p.WriteSettings(http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: 1000})
		p.got()
		for _, r := range []Request{
			{Target: "a", Host: "a"},
			{Target: "/a b", Host: "a"},
			{Target: "/"},
			{Target: "/", Host: "a", Header: http.Header{":path": {"/"}}},
			{Target: "/", Host: "a", Header: http.Header{"A": {"a\nb"}}},
			{Target: "/", Host: "a", Header: http.Header{"A": {strings.Repeat("a", 1000)}}},
		} {
			fails(t, s.send(r), ErrRequest)
		}
		p.serves(3, s.get())
		p.got("HEADERS 3")
	})
}
