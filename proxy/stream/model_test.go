package stream

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
)

// change is one event of a cluster's history.
type change struct {
	kind    string
	name    string
	version int
	size    int // of what else is in the object
}

// encoder makes the frames of one kind of watch. columns tells a Table that it is
// the first event.
type encoder struct {
	contentType string
	encode      func(t testing.TB, c change, columns bool) []byte
}

var encoders = map[string]encoder{
	"a typed object in JSON":   {"application/json", typedJSON},
	"a custom object in JSON":  {"application/json", customJSON},
	"a Table":                  {"application/json", tableJSON},
	"a typed object, protobuf": {"application/vnd.kubernetes.protobuf;stream=watch", typedProtobuf},
}

func typed(c change) *metav1.PartialObjectMetadata {
	object := &metav1.PartialObjectMetadata{
		Kind: "ConfigMap", APIVersion: "v1",
		ResourceVersion: strconv.Itoa(c.version),
	}
	if c.kind != "BOOKMARK" {
		object.Name, object.Namespace, object.UID = c.name, "default", types.UID(c.name)
		object.Annotations = map[string]string{
			"resourceVersion": "7", `"resourceVersion":"8"`: `\"`, "padding": strings.Repeat("}\n\"", c.size),
		}
	}
	return object
}

func line(t testing.TB, kind string, object any) []byte {
	t.Helper()
	raw, err := json.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	frame, err := json.Marshal(metav1.WatchEvent{Type: kind, Object: runtime.RawExtension{Raw: raw}})
	if err != nil {
		t.Fatal(err)
	}
	return append(frame, '\n')
}

func typedJSON(t testing.TB, c change, _ bool) []byte {
	t.Helper()
	if c.kind == "ERROR" {
		return line(t, c.kind, metav1.Status{Status: "Failure", Reason: "Expired", Code: 410})
	}
	return line(t, c.kind, typed(c))
}

// customJSON has its members in alphabetical order, as an API server writes
// custom resources: what is before the version may be long, and look like it.
func customJSON(t testing.TB, c change, _ bool) []byte {
	t.Helper()
	if c.kind == "ERROR" {
		return typedJSON(t, c, false)
	}
	version := strconv.Itoa(c.version)
	object := map[string]any{
		"apiVersion": "example.org/v1", "kind": "Thing",
		"data": map[string]any{"metadata": map[string]any{"resourceVersion": "5"}, "list": []any{"metadata", map[string]string{"resourceVersion": "6"}}},
		"metadata": map[string]any{
			"annotations":     map[string]string{"resourceVersion": "7", "applied": `{"metadata":{"resourceVersion":"8"}}\` + strings.Repeat(`"\`, c.size)},
			"managedFields":   []any{map[string]any{"f:metadata": map[string]any{"resourceVersion": "9"}}},
			"name":            c.name,
			"resourceVersion": version,
		},
		"spec": map[string]any{"metadata": map[string]string{"resourceVersion": "10"}, "padding": strings.Repeat("]}", c.size)},
	}
	if c.kind == "BOOKMARK" {
		object = map[string]any{"apiVersion": "example.org/v1", "kind": "Thing", "metadata": map[string]string{"resourceVersion": version}}
	}
	return line(t, c.kind, object)
}

func tableJSON(t testing.TB, c change, columns bool) []byte {
	t.Helper()
	if c.kind == "ERROR" {
		return typedJSON(t, c, false)
	}
	table := metav1.Table{
		Kind: "Table", APIVersion: "meta.k8s.io/v1",
		ResourceVersion: strconv.Itoa(c.version),
		Rows:            []metav1.TableRow{{Cells: []any{c.name, `"columnDefinitions":null`, strings.Repeat("x", c.size)}}},
	}
	if columns {
		table.ColumnDefinitions = []metav1.TableColumnDefinition{{Name: "Name", Type: "string", Description: `,"rows":[`}}
	}
	return line(t, c.kind, table)
}

func typedProtobuf(t testing.TB, c change, _ bool) []byte {
	t.Helper()
	var object runtime.Object = typed(c)
	if c.kind == "ERROR" {
		object = &metav1.Status{Kind: "Status", APIVersion: "v1", Code: 410}
	}
	var raw, event bytes.Buffer
	if err := protobuf.NewSerializer(nil, nil).Encode(object, &raw); err != nil {
		t.Fatal(err)
	}
	if err := protobuf.NewRawSerializer(nil, nil).Encode(&metav1.WatchEvent{Type: c.kind, Object: runtime.RawExtension{Raw: raw.Bytes()}}, &event); err != nil {
		t.Fatal(err)
	}
	var frame bytes.Buffer
	if _, err := protobuf.LengthDelimitedFramer.NewFrameWriter(&frame).Write(event.Bytes()); err != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

// cluster is what every API server of a cluster agrees on.
type cluster struct {
	encoder encoder
	history []change // by version
	oldest  int      // the version from which a watch can begin
	legacy  bool     // of a time before watch-lists: no end of an initial state is marked
}

func newCluster(r *rand.Rand, e encoder) *cluster {
	c := &cluster{encoder: e, legacy: r.IntN(4) == 0}
	alive := map[string]bool{}
	version := 90 // so that there are versions of two and of three digits
	for range 2 + r.IntN(14) {
		version += 1 + r.IntN(3)
		name := string(rune('a' + r.IntN(4)))
		kind := "ADDED"
		if alive[name] {
			kind = []string{"MODIFIED", "MODIFIED", "DELETED"}[r.IntN(3)]
		}
		alive[name] = kind != "DELETED"
		size := r.IntN(40)
		if r.IntN(4) == 0 {
			size = 500 + r.IntN(500)
		}
		c.history = append(c.history, change{kind, name, version, size})
	}
	if r.IntN(8) == 0 {
		c.oldest = c.history[r.IntN(len(c.history))].version
	}
	return c
}

// state is the cluster's objects at a version, in no order.
func (c *cluster) state(r *rand.Rand, version int) []change {
	objects := map[string]change{}
	for _, change := range c.history {
		if change.version > version {
			break
		}
		if change.kind == "DELETED" {
			delete(objects, change.name)
			continue
		}
		change.kind = "ADDED"
		objects[change.name] = change
	}
	var state []change
	for _, name := range []string{"a", "b", "c", "d"} {
		if object, ok := objects[name]; ok {
			state = append(state, object)
		}
	}
	r.Shuffle(len(state), func(i, j int) { state[i], state[j] = state[j], state[i] })
	return state
}

// answer returns the events that a server sends which knows the history up to a
// version.
func (c *cluster) answer(t testing.TB, r *rand.Rand, rawQuery string, known int) (events []change) {
	t.Helper()
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		t.Fatal(err)
	}
	version := query.Get("resourceVersion")
	sendInitial := query.Get("sendInitialEvents")
	if query.Has("resourceVersionMatch") != query.Has("sendInitialEvents") {
		t.Fatalf("an API server refuses the query %s", rawQuery)
	}
	if sendInitial == "" && (version == "" || version == "0") {
		sendInitial = "true"
	}
	bookmarks := query.Get("allowWatchBookmarks") == "true"
	from, initial := known, 0
	switch {
	case sendInitial == "true":
		events = c.state(r, known)
		initial = len(events)
		if bookmarks && !c.legacy {
			events = append(events, change{kind: "BOOKMARK", version: known})
		}
	case version == "" || version == "0":
	default:
		if from, err = strconv.Atoi(version); err != nil {
			t.Fatal(err)
		}
		if from < c.oldest {
			return []change{{kind: "ERROR"}}
		}
	}
	for _, change := range c.history {
		if change.version > from {
			events = append(events, change)
			from = change.version
		}
		if bookmarks && len(events) >= initial && r.IntN(3) == 0 && from > 0 {
			events = append(events, bookmarkAt(from))
		}
	}
	return events
}

func bookmarkAt(version int) change { return change{kind: "BOOKMARK", version: version} }

func (c *cluster) frames(t testing.TB, events []change) []byte {
	t.Helper()
	var frames []byte
	for i, event := range events {
		frames = append(frames, c.encoder.encode(t, event, i == 0)...)
	}
	return frames
}

// visible are the events without the bookmarks.
func visible(events []change) []change {
	return slices.DeleteFunc(slices.Clone(events), func(c change) bool { return c.kind == "BOOKMARK" })
}

func (c change) String() string { return fmt.Sprintf("%s %s@%d", c.kind, c.name, c.version) }

// decodeObject reads an object from the protobuf of an event.
func decodeObject(raw []byte) (object metav1.PartialObjectMetadata, err error) {
	var wrapped runtime.Unknown
	if err = wrapped.Unmarshal(bytes.TrimPrefix(raw, []byte("k8s\x00"))); err == nil {
		err = object.Unmarshal(wrapped.Raw)
	}
	return object, err
}
