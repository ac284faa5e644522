package writeretry

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// An API server omits zero values, rewrites quantities and adds defaults. Only it knows where: "1000m" is "1" in
// a container's resources, but not in a ConfigMap. So it is asked what it would make of the create's body.

// dryRunCanJudge reports whether a stored object has those sent values of which a dry run shows nothing.
func (w *write) dryRunCanJudge(stored *object) bool {
	if w.target.Group == "" && w.target.Resource == "nodes" { // a create stores its status, and an update ignores that
		return false
	}
	metadata := maps.Clone(w.sent.allMetadata())
	// The URL decides the namespace, and an object outside any namespace loses that field.
	maps.DeleteFunc(metadata, func(name string, value any) bool {
		return name == "namespace" || value == "" || value == int64(0)
	})
	// An update of these ignores its spec, so it would confirm anybody's object.
	// Source: PrepareForUpdate in k8s.io/kubernetes, pkg/registry.
	ignoresSpec := w.target.Resource == "certificatesigningrequests" || w.target.Resource == "namespaces"
	return contains(stored.allMetadata(), metadata) && (!ignoresSpec || stored.contains(w.sent.spec()))
}

// judgeByDryRun returns objectAsSent if an update with the create's body would not change the object that was read.
func judgeByDryRun(w *forward.Write, covered *write, admit Admit, read *readResponse) objectState {
	if w.MayBeAggregated() { // it may have become so since the write began, and may ignore dryRun
		return objectNew
	}
	stored := read.object(covered.encoding)
	uid := stored.metadata("uid")
	mediaType, body := covered.dryRunBody(stored)
	r := covered.request(w.HTTP, http.MethodPut, runtime.ContentTypeJSON, body)
	r.Header.Set("Content-Type", mediaType)
	query := w.HTTP.URL.Query() // with the client's fieldValidation
	query.Set("dryRun", "All")
	r.URL.RawQuery = query.Encode()
	judged := send(w, admit, r).object(runtime.ContentTypeJSON)
	if judged != nil && covered.encoding != runtime.ContentTypeJSON { // protobuf does not say which field is the status
		r = covered.request(w.HTTP, http.MethodGet, runtime.ContentTypeJSON, nil)
		stored = send(w, admit, r).object(runtime.ContentTypeJSON)
	}
	for _, o := range []*object{stored, judged} {
		if o == nil || o.metadata("uid") != uid || o.metadata("deletionTimestamp") != "" {
			return objectNew
		}
		delete(o.fields, "metadata")
		if apigroups.Builtin(w.Target.Group) { // a custom resource's status may be content like any other
			delete(o.fields, "status")
		}
	}
	if !reflect.DeepEqual(stored.fields, judged.fields) {
		return objectNew
	}
	return objectAsSent
}

// unconditionalGroups accept an update without a resourceVersion. With one, it would often conflict with the
// controllers that update a new object's status.
var unconditionalGroups = []string{"", "apps", "autoscaling", "batch", "networking.k8s.io"}

// dryRunBody returns the create's body. It adds the resourceVersion that custom resources and others require.
func (w *write) dryRunBody(stored *object) (mediaType string, body []byte) {
	if w.mediaType == runtime.ContentTypeProtobuf || slices.Contains(unconditionalGroups, w.target.Group) {
		return w.mediaType, bytes.Clone(w.body) // the write's buffer is reused
	}
	o := decode(w.mediaType, w.body)
	o.allMetadata()["resourceVersion"] = stored.metadata("resourceVersion")
	body, _ = json.Marshal(o.fields) // what was decoded always marshals
	return runtime.ContentTypeJSON, body
}
