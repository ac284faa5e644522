package neterr

import (
	"errors"
	"io"
	"slices"
	"testing"
)

func TestAProxyErrorNamesTheProxyAndKeepsItsCause(t *testing.T) {
	err := &ProxyError{Address: "egress:443", Err: io.EOF}
	if err.Error() != "proxy egress:443: EOF" || !errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAContextWithATraceLearnsOfTheProxy(t *testing.T) {
	var used []string
	traced := WithProxyTrace(t.Context(), func(address string) { used = append(used, address) })
	TraceProxy(t.Context(), "other.example.org:3128")
	TraceProxy(traced, "proxy.example.org:3128")
	if want := []string{"proxy.example.org:3128"}; !slices.Equal(used, want) {
		t.Errorf("the trace has got %q, want %q", used, want)
	}
}
