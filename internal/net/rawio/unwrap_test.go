package rawio

import (
	"crypto/tls"
	"net"
	"testing"
)

func TestUnwrapRemovesEveryLayer(t *testing.T) {
	tcp := new(net.TCPConn)
	if got := Unwrap(tls.Client(tls.Client(tcp, nil), nil)); got != tcp {
		t.Errorf("got a %T, want the TCP connection", got)
	}
}
