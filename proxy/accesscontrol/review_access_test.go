package accesscontrol

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
)

// TestReviewsOfClientGo are in protobuf, from 1.32 on.
func TestReviewsOfClientGo(t *testing.T) {
	message := func(fields ...any) (raw []byte) { // number, string or []byte
		for i := 0; i < len(fields); i += 2 {
			raw = protowire.AppendTag(raw, protowire.Number(fields[i].(int)), protowire.BytesType)
			switch v := fields[i+1].(type) {
			case string:
				raw = protowire.AppendString(raw, v)
			case []byte:
				raw = protowire.AppendBytes(raw, v)
			}
		}
		return raw
	}
	const kind = "application/vnd.kubernetes.protobuf"
	in := func(spec []byte) []byte {
		object := message(1, message(), 2, spec, 3, protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 0))
		return append([]byte("k8s\x00"), message(1, message(1, "authorization.k8s.io/v1", 2, "SelfSubjectAccessReview"), 2, object, 3, "", 4, "")...)
	}
	for name, c := range map[string]struct {
		body []byte
		want accessReviewSpec
		ok   bool
	}{
		"a resource": {
			in(message(1, message(1, "team-a", 2, "delete", 3, "apps", 4, "v1", 5, "deployments", 6, "scale", 7, "web"))),
			accessReviewSpec{Resource: &resourceAttributes{"team-a", "delete", "apps", "v1", "deployments", "scale", "web"}}, true,
		},
		"a path":       {in(message(2, message(1, "/metrics", 2, "get"))), accessReviewSpec{Path: &nonResourceAttributes{"/metrics", "get"}}, true},
		"no envelope":  {message(1, "x"), accessReviewSpec{}, false},
		"half of it":   {in(message(1, message(1, "team-a", 2, "delete")))[:60], accessReviewSpec{}, true},
		"nothing else": {[]byte("k8s\x00"), accessReviewSpec{}, true},
	} {
		got, ok := reviewSpecOf(kind, c.body)
		if diff := cmp.Diff(c.want, got); ok != c.ok || diff != "" {
			t.Errorf("%s: %v (-want +got)\n%s", name, ok, diff)
		}
	}
}
