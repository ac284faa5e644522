package writeretry

import (
	"cmp"
	"encoding/json"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// write is a request that may be retried.
type write struct {
	kind     kind
	target   target.Target
	name     string // of the object to create or delete
	path     string // of the object, for messages
	encoding string // the media type in which the object is read back

	body      []byte                // of a create
	mediaType string                // of body
	sent      *object               // body, decoded
	options   *metav1.DeleteOptions // those of a DELETE
}

// parse returns nil for a request that is not covered.
func parse(r *forward.Write) *write {
	t := r.Target
	body, inMemory := r.Payload()
	mediaType, _, err := mime.ParseMediaType(cmp.Or(r.HTTP.Header.Get("Content-Type"), runtime.ContentTypeJSON))
	if err != nil || !inMemory || !t.IsResource || r.MayBeAggregated() {
		return nil
	}
	w := &write{target: t, name: path.Base(r.Path), path: r.Path, encoding: runtime.ContentTypeJSON}
	covered := false
	switch collection := isCollection(t, r.Path); t.Verb {
	case "update", "patch":
		ofObject := t.Subresource == "" || t.Subresource == "status" || t.Subresource == "scale"
		covered = !collection && ofObject && decode(mediaType, body) != nil
	case "create":
		covered = collection && w.parseCreate(mediaType, body)
	case "delete":
		covered = t.Subresource == "" && w.parseDelete(mediaType, body, r.HTTP.URL.Query())
	}
	if !covered {
		return nil
	}
	return w
}

// isCollection reports whether a resource's path names no object. It may begin with a gateway's path.
func isCollection(t target.Target, fullPath string) bool {
	prefix := "/apis/" + t.Group + "/" + t.Version + "/"
	if t.Group == "" {
		prefix = "/api/" + t.Version + "/"
	}
	_, rest, _ := strings.Cut(fullPath, prefix)
	return target.Parse(http.MethodGet, prefix+rest, "").Verb == "list"
}

func (w *write) parseCreate(mediaType string, body []byte) (covered bool) {
	if w.sent = decode(mediaType, body); w.sent == nil || mediaType == runtime.ContentTypeCBOR {
		return false
	}
	w.body = body
	w.mediaType = mediaType
	w.kind = kindCreate
	w.name = w.sent.metadata("name")
	w.path = path.Join(w.path, w.name)
	if w.target.Group == "coordination.k8s.io" && w.target.Resource == "leases" {
		w.kind = kindCreateLease
	}
	if mediaType == runtime.ContentTypeProtobuf {
		w.encoding = mediaType
	}
	isPathSegment := strings.Trim(w.name, ".") != "" && !strings.ContainsAny(w.name, "/%")
	return isPathSegment && w.sent.metadata("generateName") == ""
}

// parseDelete reads the options as the API server does: from the query only if there is no body.
//
// Source: k8s.io/apiserver, pkg/endpoints/handlers/delete.go.
func (w *write) parseDelete(mediaType string, body []byte, query url.Values) (covered bool) {
	w.kind = kindDelete
	w.options = new(metav1.DeleteOptions)
	var err error
	if len(body) == 0 {
		err = metav1.Convert_url_Values_To_v1_DeleteOptions(&query, w.options, nil)
	} else {
		err = decodeOptions(mediaType, body, w.options)
	}
	return err == nil && len(w.options.DryRun) == 0
}

// judge returns what a read shows of the object. The read has ended elapsed after the write began.
func (w *write) judge(read *readResponse, elapsed time.Duration) objectState {
	if read.code == http.StatusNotFound && w.isNotFound(read.body.Bytes()) {
		return objectGone
	}
	stored := read.object(w.encoding)
	if stored == nil || stored.metadata("name") != w.name || stored.metadata("uid") == "" {
		return objectUnknown
	}
	// Both times are by the server's clock, and rounded down to whole seconds.
	now, dateErr := http.ParseTime(read.header.Get("Date"))
	created, err := time.Parse(time.RFC3339, stored.metadata("creationTimestamp"))
	switch {
	case dateErr != nil || err != nil:
		return objectUnknown
	case now.Sub(created) >= elapsed+time.Second:
		return objectOlder
	case w.sent == nil || stored.metadata("deletionTimestamp") != "":
		return objectNew
	case stored.contains(w.sent):
		return objectAsSent
	case w.dryRunCanJudge(stored):
		return objectSimilar
	}
	return objectNew
}

// isNotFound reports whether a 404 names the object. A gateway, or a server that lacks the resource, sends others.
func (w *write) isNotFound(body []byte) bool {
	var s metav1.Status
	if json.Unmarshal(body, &s) != nil || s.Kind != "Status" || s.Reason != metav1.StatusReasonNotFound {
		return false
	}
	return s.Details != nil && s.Details.Name == w.name && s.Details.Kind == w.target.Resource
}

// repeatBody returns nil if the write is repeated as it is. A DELETE is restricted to the object that was read.
func (w *write) repeatBody(read *readResponse) []byte {
	if w.kind != kindDelete {
		return nil
	}
	uid := metav1.NewUIDPreconditions(read.object(w.encoding).metadata("uid"))
	w.options.Preconditions = cmp.Or(w.options.Preconditions, uid)
	w.options.Preconditions.UID = cmp.Or(w.options.Preconditions.UID, uid.UID)
	body, _ := json.Marshal(w.options) // these types always marshal
	return body
}

// deletedStatus returns an API server's response to a DELETE that has removed the object.
func (w *write) deletedStatus() []byte {
	body, _ := json.Marshal(metav1.Status{ // these types always marshal
		Kind: "Status", APIVersion: "v1", Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{Name: w.name, Group: w.target.Group, Kind: w.target.Resource},
	})
	return body
}
