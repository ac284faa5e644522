package health

import (
	"net/http"
	"testing"
)

func TestFlowControlOf(t *testing.T) {
	const level, schema = "X-Kubernetes-Pf-Prioritylevel-Uid", "X-Kubernetes-Pf-Flowschema-Uid"
	for name, c := range map[string]struct {
		header http.Header
		want   FlowControl
	}{
		"no header":         {http.Header{}, FlowControl{}},
		"both UIDs":         {http.Header{level: {"a"}, schema: {"b"}}, FlowControl{Named: true, PriorityLevel: "a", FlowSchema: "b"}},
		"a starting server": {http.Header{level: {""}, schema: {""}}, FlowControl{Named: true}},
		"not a UID":         {http.Header{level: {"a b"}, schema: {"b"}}, FlowControl{}},
		"only one UID":      {http.Header{level: {"a"}, schema: {"\x1b[2J"}}, FlowControl{Named: true, PriorityLevel: "a"}},
	} {
		if got := flowControlOf(c.header); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
