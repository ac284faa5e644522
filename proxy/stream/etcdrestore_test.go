package stream

import (
	"bytes"
	"io"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/runtime/serializer/streaming"
	"k8s.io/apimachinery/pkg/watch"
	restwatch "k8s.io/client-go/rest/watch"
)

func TestClientGoReadsTheEndOfARestoredWatchAsExpired(t *testing.T) {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	negotiator := runtime.NewClientNegotiator(serializer.NewCodecFactory(scheme).WithoutConversion(), schema.GroupVersion{Version: "v1"})
	for _, mediaType := range []string{runtime.ContentTypeJSON, runtime.ContentTypeProtobuf} {
		w := NewWatch("watch=1&resourceVersion=90", "", time.Now())
		w.Answer(mediaType, "")
		w.Restored(w.Version() - 1)
		objects, events, framer, err := negotiator.StreamDecoder(mediaType, nil)
		if err != nil {
			t.Fatal(err)
		}
		frames := framer.NewFrameReader(io.NopCloser(bytes.NewReader(w.Refusal())))
		kind, object, err := restwatch.NewDecoder(streaming.NewDecoder(frames, events), objects).Decode()
		if err != nil || kind != watch.Error || !apierrors.IsResourceExpired(apierrors.FromObject(object)) || w.Resumable() {
			t.Errorf("%s: %s %v, %v; resumable: %t", mediaType, kind, object, err, w.Resumable())
		}
	}
}
