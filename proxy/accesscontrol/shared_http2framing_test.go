package accesscontrol_test

import (
	"strconv"
	"testing"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestHTTP2SmugglesNothingIntoHTTP1 sends what has split requests behind other proxies
// that translate HTTP/2.
func TestHTTP2SmugglesNothingIntoHTTP1(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const second = "GET " + testdaemon.Secrets + " HTTP/1.1\r\nHost: x\r\nX-Mark: second\r\n\r\n"
	const body = "0\r\n\r\n" + second
	post := func(mark string, fields ...string) h2wire.Answer {
		c := overHTTP2(r)
		id := c.Begin(append(fieldsOf(testdaemon.AliceToken, testdaemon.Pods, ":method", "POST", "x-mark", mark), fields...)...)
		_ = c.WriteData(id, true, []byte(body))
		c.Until(func() bool { return c.Of(id).End != "" || len(c.GoAways) > 0 })
		return *c.Of(id)
	}
	for name, fields := range map[string][]string{
		"a length that is too short": {"content-length", "5"},
		"a length that is too long":  {"content-length", "500"},
		"two lengths":                {"content-length", strconv.Itoa(len(body)), "content-length", "5"},
		"a list of lengths":          {"content-length", "5, 5"},
		"a negative length":          {"content-length", "-1"},
		"a transfer coding":          {"transfer-encoding", "chunked"},
		"one in capitals":            {"Transfer-Encoding", "chunked"},
		"a line in a value":          {"a", "b\r\nTransfer-Encoding: chunked"},
		"a bare LF in a value":       {"a", "b\nImpersonate-Group: system:masters"},
		"a colon in a name":          {"transfer-encoding: chunked", "a"},
		"a target in the method":     {":method", "GET " + testdaemon.Secrets + " HTTP/1.1"},
		"a version in the query":     {":path", testdaemon.Pods + "?a HTTP/1.0"},
		"a request in the path":      {":path", "/ HTTP/1.1\r\n\r\n" + second},
		"an absolute path":           {":path", "https://other" + testdaemon.Pods},
		"a path in the scheme":       {":scheme", "https://other/?"},
		"a second host":              {"host", "other"},
		"fields of the connection":   {"connection", "impersonate-user"},
		"an upgrade":                 {":path", testdaemon.PodExec, "upgrade", "websocket"},
		"an extended CONNECT":        {":method", "CONNECT", ":protocol", "websocket"},
	} {
		if got := post(name, fields...); got.Status != "" && got.Status != "400" || len(r.Arrived(name)) > 0 {
			t.Errorf("%s: answer %+v, and %+v arrived", name, got, r.Arrived(name))
		}
	}
	post("no body", "content-length", "0")
	if got := post("no length"); got.Status != "200" || r.One("no length").BodyHash != fakeapi.HashOf([]byte(body)) {
		t.Errorf("without a length: answer %+v to %+v", got, r.One("no length"))
	}
	if got := r.Arrived("second"); len(got) > 0 {
		t.Errorf("smuggled: %+v", got)
	}
}

func TestHTTP2UploadThatIsResetIsNotCompleted(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	c := overHTTP2(r)
	id := c.Begin(fieldsOf(testdaemon.AliceToken, testdaemon.Pods, ":method", "POST")...)
	_ = c.WriteData(id, false, make([]byte, 16<<10))
	r.Servers[0].Await("POST "+testdaemon.Pods, 1)
	_ = c.WriteRSTStream(id, http2.ErrCodeNo)
	if got := r.Servers[0].AwaitDone("POST "+testdaemon.Pods, 1)[0]; got.BodyRead {
		t.Errorf("the API server got a complete request: %+v", got)
	}
}
