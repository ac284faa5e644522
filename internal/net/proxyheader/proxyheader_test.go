package proxyheader

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/iotest"
)

const (
	v2        = "\r\n\r\n\x00\r\nQUIT\n"
	addresses = "\xc0\x00\x02\x07\x0a\x00\x00\x01\x04\xd2\x01\xbb" // from 192.0.2.7:1234 to 10.0.0.1:443
)

var headers = []struct{ name, text, want string }{
	{"version 1", "PROXY TCP4 192.0.2.7 10.0.0.1 1234 443\r\n", "192.0.2.7:1234"},
	{"version 1 with IPv6", "PROXY TCP6 2001:db8::7 ::1 1234 443\r\n", "[2001:db8::7]:1234"},
	{"version 1 without a source", "PROXY UNKNOWN\r\n", "<nil>"},
	{"version 2", v2 + "\x21\x11\x00\x0c" + addresses, "192.0.2.7:1234"},
	{"version 2 with more fields", v2 + "\x21\x11\x00\x10" + addresses + "\x04\x00\x01\x00", "192.0.2.7:1234"},
	{"the balancer's own connection", v2 + "\x20\x11\x00\x0c" + addresses, "<nil>"},
	{"a source that is not TCP", v2 + "\x21\x12\x00\x0c" + addresses, "<nil>"},
	{"a name as the source", "PROXY TCP4 example.org 10.0.0.1 1234 443\r\n", "malformed"},
	{"an endless line", "PROXY " + strings.Repeat("1", 200), "malformed"},
	{"an oversized one", v2 + "\x21\x11\xff\xff", "65535 bytes"},
	{"one that ends early", v2 + "\x21\x11\x00\xff", "incomplete"},
	{"TLS", "\x16\x03\x01\x02\x00", "does not begin with"},
}

func TestAHeaderIsReadAndNoMore(t *testing.T) {
	for _, c := range headers {
		r := strings.NewReader(c.text + "rest")
		source, err := Read(iotest.OneByteReader(r))
		if got := fmt.Sprint(source, err); !strings.Contains(got, c.want) || err == nil && r.Len() != len("rest") || err != nil && (source != nil || c.want == "<nil>") {
			t.Errorf("%s: %s with %d bytes left, want %s", c.name, got, r.Len(), c.want)
		}
	}
}

func TestLeavingIsNotBeingSlow(t *testing.T) {
	for cause, want := range map[error]string{io.EOF: "without a byte", net.ErrClosed: "without a byte", os.ErrDeadlineExceeded: "incomplete"} {
		if _, err := Read(iotest.ErrReader(cause)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", cause, err, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, c := range headers {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := strings.NewReader(text)
		source, err := Read(r)
		if len(text)-r.Len() > fixedV2+maxV2 || source != nil && (err != nil || !source.AddrPort().IsValid()) {
			t.Errorf("%v, %v after %d bytes", source, err, len(text)-r.Len())
		}
	})
}
