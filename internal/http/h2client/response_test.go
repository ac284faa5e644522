package h2client

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// everything is a response with all parts that one can have.
func everything(p *server) {
	p.header(1, false, ":status", "100")
	p.header(1, false, ":status", "103", "link", "</a>")
	p.header(1, false, ":status", "200", "warning", "a", "content-length", "4", "warning", "b", "trailer", "x-sum, x-never")
	_ = p.WriteDataPadded(1, false, []byte("fi"), make([]byte, 9))
	p.data(1, false, "ne")
	p.header(1, true, "x-sum", "1", "x-more", "2", "content-length", "5")
}

func TestAllPartsOfAResponseArrive(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		var interims string
		c := s.send(Request{Target: "/", Host: "a", Interim: func(code int, h http.Header) { interims += fmt.Sprint(code, h) }})
		everything(s.accept())
		text, err := c.all()
		if err != nil {
			t.Fatal(err)
		}
		want := []any{
			"100 map[]103 map[Link:[</a>]]", "200 OK", int64(4), "fine",
			http.Header{"Warning": {"a", "b"}, "Content-Length": {"4"}},
			http.Header{"X-Sum": {"1"}, "X-More": {"2"}, "X-Never": nil},
		}
		if diff := cmp.Diff(want, []any{interims, c.resp.Status, c.resp.ContentLength, text, c.resp.Header, c.resp.Trailer}); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
	})
}

func TestFaultsOfAStreamLeaveTheOthers(t *testing.T) {
	answer := func(text, status string, pairs ...string) func(*server) {
		return func(p *server) {
			p.header(1, false, append([]string{":status", status}, pairs...)...)
			p.data(1, true, text)
		}
	}
	headers := func(n int, status string) func(*server) {
		return func(p *server) {
			for range n {
				p.header(1, false, ":status", status)
			}
		}
	}
	for name, tc := range map[string]struct {
		fault func(*server)
		want  string
	}{
		"a reset":                  {func(p *server) { _ = p.WriteRSTStream(1, http2.ErrCodeNo) }, "reset"},
		"only an interim response": {func(p *server) { p.header(1, true, ":status", "103") }, "unexpected EOF"},
		"data comes first":         {answer("a", "103"), "data before"},
		"no status":                {answer("", ""), "invalid status"},
		"another protocol":         {answer("", "101"), "invalid status"},
		"a line break in a field":  {answer("", "200", "a", "b\r\nc: d"), "protocol error"},
		"a negative length":        {answer("", "200", "content-length", "-1"), "invalid Content-Length"},
		"a short body":             {answer("a", "200", "content-length", "2"), "unexpected EOF"},
		"a long body":              {answer("abc", "200", "content-length", "2"), "more data"},
		"a body with 204":          {answer("a", "204"), "more data"},
		"the window is ignored":    {answer(strings.Repeat("a", largeWindow+1), "200"), "window"},
		"a header that inflates":   {answer("", "200", slices.Repeat([]string{"a", strings.Repeat("a", 4000)}, 300)...), "too long"},
		"endless hints":            {headers(300, "103"), "too long"},
		"two headers":              {headers(2, "200"), "not a trailer"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				c, p, other := s.get(), s.accept(), s.get()
				tc.fault(p)
				p.serves(3, other)
				if _, err := c.all(); err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("error %v, want %q", err, tc.want)
				}
			})
		})
	}
}

// Whatever a server sends, nothing panics, every request ends, no goroutine is left,
// and a body that ends well has its length.
func FuzzServer(f *testing.F) {
	for _, script := range []func(*server){
		everything,
		func(p *server) { _ = p.WriteGoAway(1, http2.ErrCodeNo, nil); p.header(1, true, ":status", "404") },
		func(p *server) { _ = p.WriteRSTStream(3, http2.ErrCodeRefusedStream); _ = p.WriteSettings(atMost(0)) },
		func(p *server) { _ = p.WritePing(false, [8]byte{}); _ = p.WriteWindowUpdate(1, 1) },
	} {
		var frames bytes.Buffer
		script(&server{Framer: http2.NewFramer(&frames, nil)})
		f.Add(frames.Bytes())
	}
	f.Fuzz(func(t *testing.T, frames []byte) {
		defer guard.Listen(func(p guard.Panic) { t.Errorf("panic: %v\n%s", p.Value, p.Stack) })()
		play(t, func(t *testing.T, s *scene) {
			first, p, second := s.get(), s.accept(), s.get()
			_, _ = p.conn.Write(frames)
			synctest.Wait()
			for _, c := range []*call{first, second} {
				c.cancel(nil)
				if text, err := c.all(); err == nil && c.resp.ContentLength >= 0 && c.resp.ContentLength != int64(len(text)) {
					t.Errorf("a body of %d bytes with the length %d", len(text), c.resp.ContentLength)
				}
			}
		})
	})
}
