package recording

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

func protobufField(number protowire.Number, parts ...string) string {
	var value []byte
	for _, part := range parts {
		value = append(value, part...)
	}
	return string(protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

const (
	debugger      = `{"name":"d","image":"busybox","Image":"other","command":["cat"],"args":["/marker"]}`
	protobufType  = "application/vnd.kubernetes.protobuf"
	jsonPatchType = "application/json-patch+json"
)

func protobufPod() string {
	f := protobufField
	c := f(1, "d") + f(2, "busybox") + f(3, "cat") + f(4, "/marker") + "\x80\x01\x01"
	return "k8s\x00" + f(2, f(1, f(1, "copy")), f(2, f(2, c), f(20, c)), f(2, f(34, f(1, c))))
}

func TestTheContainersInEachFormOfABody(t *testing.T) {
	const one = "[{d busybox [cat] [/marker]}]"
	for _, tc := range []struct{ contentType, body, want string }{
		{"application/strategic-merge-patch+json", `{"spec":{"$setElementOrder/ephemeralContainers":[{"name":"old"}],"ephemeralContainers":[` + debugger + `]}}`, "{{} {[] [] " + one + "}}"},
		{"application/json; charset=utf-8", `{"metadata":{"name":"copy"},"spec":{"containers":[` + debugger + `]}}`, "{{copy} {[] " + one + " []}}"},
		{"application/apply-patch+yaml", "spec:\n  ephemeralContainers:\n  - " + debugger, "{{} {[] [] " + one + "}}"},
		{jsonPatchType, `[{"op":"test","path":"/x"},{"op":"add","path":"/spec/ephemeralContainers/-","value":` + debugger + `}]`, "{{} {[] [] " + one + "}}"},
		{jsonPatchType, `[{"op":"add","path":"/spec/ephemeralContainers","value":[` + debugger + `]}]`, "{{} {[] [] " + one + "}}"},
		{protobufType, protobufPod(), "{{copy} {" + one + " " + one + " " + one + "}}"},
		{jsonPatchType, `[{"op":"replace","path":"/spec/ephemeralContainers/0/image","value":"x"}]`, "error"},
		{jsonPatchType, `[{"op":"add","path":"/spec/ephemeralContainers","value":1}]`, "error"},
		{jsonPatchType, `{}`, "error"},
		{protobufType, "k8s\x00" + protobufField(2, "\x0a\x09"), "error"},
		{protobufType, "{}", "error"},
		{"application/cbor", "\xd9\xd9\xf7\xa0", "error"},
	} {
		pod, err := ReadPod(tc.contentType, []byte(tc.body))
		got := fmt.Sprint(pod)
		if err != nil {
			got = "error"
		}
		if got != tc.want {
			t.Errorf("%s %q: %s (%v), want %s", tc.contentType, tc.body, got, err, tc.want)
		}
	}
}

func FuzzReadPod(f *testing.F) {
	f.Add(protobufType, []byte(protobufPod()))
	f.Add(jsonPatchType, []byte(`[{"op":"add","path":"/spec/ephemeralContainers/0","value":`+debugger+`}]`))
	f.Fuzz(func(t *testing.T, contentType string, body []byte) {
		sent := slices.Clone(body)
		if ReadPod(contentType, body); !slices.Equal(body, sent) {
			t.Errorf("the body %q was changed to %q", sent, body)
		}
	})
}

func TestAnAttachHasTheImageAndCommandOfARecentContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		attach := func(container string) string {
			s := r.open(v5, func(r *Request) { r.Subresource, r.Container, r.Command = "attach", container, nil }).Close(Outcome{})
			return fmt.Sprint(s.Image, s.Command)
		}
		r.Started("prod", "shop", "web-0", make([]Container, 2*maxStarted))
		r.Started("prod", "shop", "web-0", []Container{{Name: "d", Image: "busybox", Command: []string{"sh"}, Args: []string{"-l"}}})
		r.Started("prod", "shop", "web-1", []Container{{Name: "d", Image: "other"}})
		equal(t, []any{attach("d"), attach("app"), len(r.started.sessions)}, []any{"busybox[sh -l]", "[]", maxStarted})
		time.Sleep(startedTTL)
		equal(t, attach("d"), "[]")
	})
}
