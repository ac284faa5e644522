package accesscontrol_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestACreatesEventNamesTheObject(t *testing.T) {
	t.Parallel()
	const (
		maps = "/api/v1/namespaces/default/configmaps"
		json = runtime.ContentTypeJSON
	)
	object, err := (&metav1.PartialObjectMetadata{Name: "web", Namespace: "default"}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	envelope, err := (&runtime.Unknown{Raw: object}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("n", 100_000)
	r := testdaemon.StartShared(t, 1)
	for i, c := range []struct{ name, path, contentType, body, want string }{
		{"JSON", maps, json + "; charset=utf-8", `{"metadata":{"name":"web"}}`, "web"},
		{"no content type", maps, "", `{"metadata":{"name":"web"}}`, "web"},
		{"protobuf", maps, runtime.ContentTypeProtobuf, "k8s\x00" + string(envelope), "web"},
		{"a large body", maps, json, `{"data":{"name":"` + long + `"},"metadata":{"name":"web"}}`, "web"},
		{"decoys", maps, json, `{"metadata":{"name":"a"},"metadata":{"name":"web","Name":"b"},"Metadata":{"name":"c"}}`, "web"},
		{"a long name", maps, json, `{"metadata":{"name":"` + long + `"}}`, long[:253] + "…"},
		{"a name in the path", testdaemon.Pods + "/web/eviction", json, `{"metadata":{"name":"other"}}`, "web"},
		{"a generated name", maps, json, `{"metadata":{"generateName":"web-"}}`, ""},
		{"YAML", maps, runtime.ContentTypeYAML, "metadata: {name: web}", ""},
		{"malformed JSON", maps, json, `{"metadata":{"name":"web"}`, ""},
		{"malformed protobuf", maps, runtime.ContentTypeProtobuf, "k8s\x00\x12\xff", ""},
	} {
		target := fmt.Sprintf("%s?n=%d", c.path, i)
		r.Do("POST", target, c.body, "Authorization", "Bearer "+testdaemon.AliceToken, "Content-Type", c.contentType)
		e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == target })
		if e.ObjectRef.Name != c.want || e.ResponseStatus.Code != 200 {
			t.Errorf("%s: the name is %.300q, and the code %d", c.name, e.ObjectRef.Name, e.ResponseStatus.Code)
		}
	}
}
