package stream

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/framer"
)

// Version returns the resource version up to which the client has every event; 0 if no
// such version is known.
func (w *Watch) Version() uint64 { return w.last }

// Restored ends a watch whose version the cluster has not reached, as after etcd was restored from
// a snapshot. An API server would accept the version and omit all events up to it. After the call,
// [Watch.Refusal] returns a 410, which makes clients list again.
func (w *Watch) Restored(current uint64) {
	w.lost = true
	w.refusal = Framing{w.format}.ErrorEvent(http.StatusGone, metav1.StatusReasonExpired,
		fmt.Sprintf("the watch is at resource version %d, but the cluster is at %d: its etcd may have been restored; list again",
			w.last, current))
}

// errorEvent returns the frame of an ERROR event. Encoding its parts cannot fail.
func errorEvent(f format, status *metav1.Status) []byte {
	event := metav1.WatchEvent{Type: "ERROR"}
	if f == jsonLines {
		event.Object.Raw, _ = json.Marshal(status)
		frame, _ := json.Marshal(event)
		return append(frame, '\n')
	}
	object := runtime.Unknown{APIVersion: status.APIVersion, Kind: status.Kind}
	object.Raw, _ = status.Marshal()
	raw, _ := object.Marshal()
	event.Object.Raw = append([]byte(unknownMagic), raw...)
	frame, _ := event.Marshal()
	var framed bytes.Buffer
	_, _ = framer.NewLengthDelimitedFrameWriter(&framed).Write(frame)
	return framed.Bytes()
}
