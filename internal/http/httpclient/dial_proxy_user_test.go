package httpclient_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

func TestTheErrorForAnInvalidProxyOmitsItsUser(t *testing.T) {
	for _, proxy := range []*url.URL{
		{Scheme: "http", User: url.User("canary"), Host: ":3128"},
		{Scheme: "socks4", User: url.User("canary"), Host: "127.0.0.1"},
	} {
		if _, err := httpclient.ProxyDial(proxy, nil, nil); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("with scheme %s, the error is %v", proxy.Scheme, err)
		}
	}
}
