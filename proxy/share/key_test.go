package share

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

func TestWhichWatchesMeet(t *testing.T) {
	const pods = "/pods?watch=1&labelSelector=a"
	for _, test := range []struct {
		target, field, value string
		want                 bool
	}{
		{"/pods?labelSelector=%61&watch=1&resourceVersion=7", "User-Agent", "other", true},
		{pods + "&resourceVersion=7&timeoutSeconds=301&timeout=5m1s", auditID, "other", true},
		{pods + "&sendInitialEvents=true", "Traceparent", "other", true},
		{pods + "&resourceVersion=0", auditID, "", false},
		{pods, auditID, "", false},
		{pods + "&resourceVersion=7&timeoutSeconds=soon", auditID, "", false},
		{pods + "&resourceVersion=7&fieldSelector=b", auditID, "", false},
		{"/secrets?watch=1&labelSelector=a&resourceVersion=7", auditID, "", false},
		{pods + "&resourceVersion=7", "Authorization", "Bearer b", false},
		{pods + "&resourceVersion=7", "Impersonate-User", "bob", false},
		{pods + "&resourceVersion=7", "Impersonate-Extra-Scope", "", false},
		{pods + "&resourceVersion=7", "X-Unknown", "a", false},
		{pods + "&resourceVersion=7", "Accept", "application/vnd.kubernetes.protobuf", false},
	} {
		var hub Hub
		one, other := NewSeat(nil), NewSeat(nil)
		header := http.Header{"Authorization": {"Bearer a"}}
		one.Take(&hub, pods+"&resourceVersion=5", header, auth.TLSIdentity{})
		one.Meet("a", "")
		header.Set(test.field, test.value)
		other.Take(&hub, test.target, header, auth.TLSIdentity{})
		if got := other.Meet("b", "") == "a"; got != test.want {
			t.Errorf("%s with %s: they meet: %t", test.target, test.field, got)
		}
		if test.want && (other.Meet("b", "a") != "b" || one.Meet("c", "a") != "b") {
			t.Errorf("%s: they do not leave an unusable upstream together", test.target)
		}
	}
}

func TestTablesAreNotShared(t *testing.T) {
	if _, _, ok := parse("/pods?watch=1", http.Header{"Accept": {"application/json;as=Table;g=meta.k8s.io;v=v1"}}, auth.TLSIdentity{}); ok {
		t.Error("it can be shared")
	}
}

// A feed asks for the same objects as its clients, and with the same identity.
func FuzzFeedRequest(f *testing.F) {
	f.Add("/pods?watch=1&labelSelector=a%3Db&resourceVersion=0&timeout=1m&sendInitialEvents=true", "Impersonate-User")
	f.Fuzz(func(t *testing.T, target, field string) {
		like := &httpclient.Request{Target: target, Header: http.Header{field: {"a"}}}
		want, _, ok := parse(like.Target, like.Header, auth.TLSIdentity{})
		if !ok {
			return
		}
		r := feedRequest(like, "id", 7)
		if got, s, _ := parse(r.Target, r.Header, auth.TLSIdentity{}); got != want || s != (span{after: 7, timeout: lifetime}) {
			t.Errorf("the feed of %q asks for %q with %v", target, r.Target, r.Header)
		}
	})
}
