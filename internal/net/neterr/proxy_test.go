package neterr

import (
	"errors"
	"io"
	"testing"
)

func TestAProxyErrorNamesTheProxyAndKeepsItsCause(t *testing.T) {
	err := &ProxyError{Address: "egress:443", Err: io.EOF}
	if err.Error() != "proxy egress:443: EOF" || !errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
}
