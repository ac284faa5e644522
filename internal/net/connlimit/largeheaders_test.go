package connlimit

import (
	"crypto/tls"
	"testing"
)

func TestOneTLSRecordIsNotALargeHeaderBlock(t *testing.T) {
	const clients = 2 * maxLarge
	for name, tc := range map[string]struct {
		tls, http2  bool
		bytes, open int
	}{
		"a handshake and a full record are allowed": {tls: true, bytes: 4<<10 + 16<<10, open: clients},
		"two records are large":                     {tls: true, bytes: 32 << 10, open: maxLarge},
		"without TLS, all bytes are headers":        {bytes: 9 << 10, open: maxLarge},
		"HTTP/2 reports only headers":               {tls: true, http2: true, bytes: 9 << 10, open: maxLarge},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(10*clients, nil)
			var all []arrival
			for range clients {
				a := arrival{fake: &fake{}, m: &tracked{limiter: c}}
				a.conn = wrap(a.fake, a.m)
				accepted := a.conn
				if tc.tls {
					accepted = tls.Server(a.conn, nil)
				}
				ctx := c.Enter(t.Context(), accepted, User(1))
				if tc.http2 {
					Multiplex(ctx).HeadGrows(tc.bytes)
				} else {
					a.read(tc.bytes)
				}
				all = append(all, a)
			}
			if got := open(all); got != tc.open {
				t.Errorf("%d connections are open, want %d", got, tc.open)
			}
			if got, want := c.heads.Load(), int64(tc.open*tc.bytes); got != want {
				t.Errorf("%d bytes count towards the total, want %d", got, want)
			}
			for _, a := range all {
				a.conn.Close()
			}
			wantEmpty(t, c)
		})
	}
}
