//go:build slow

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
)

// awaitShutdowns outwaits spdystream, which keeps a goroutine for a second if the other side has closed first.
func awaitShutdowns(t *testing.T) {
	t.Helper()
	if err := await(t.Context(), func() error {
		var stacks strings.Builder
		err := pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		if strings.Contains(stacks.String(), "spdystream.(*Connection).shutdown") {
			return errors.New("a SPDY connection is still shutting down")
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

func TestAPodSendsWholePayloadsUntilTheInputEnds(t *testing.T) {
	defer awaitShutdowns(t)
	server := httptest.NewServer(originHandler())
	defer server.Close()
	for _, d := range []download{
		{forward: true, spdy: true, payload: zeros},
		{forward: true, payload: randomData},
		{spdy: true, payload: randomData},
		{payload: zeros},
	} {
		t.Run(fmt.Sprintf("%+v", d), func(t *testing.T) {
			ctx, abort := context.WithCancelCause(t.Context())
			defer abort(nil)
			out := &payloadChecker{payload: payloads[d.payload](), abort: abort}
			if err := d.run(ctx, &rest.Config{Host: server.URL}, strings.NewReader(""), out); err == nil {
				t.Error("the origin accepts a client without the token")
			}
			err := d.run(ctx, &rest.Config{Host: server.URL, BearerToken: token}, strings.NewReader(""), out)
			if n := out.received.Load(); err != nil || n == 0 || n%payloadSize != 0 {
				t.Errorf("%d bytes, error %v", n, err)
			}
		})
	}
}

func TestWrongDataAbortsADownload(t *testing.T) {
	ctx, abort := context.WithCancelCause(t.Context())
	defer abort(nil)
	out := &payloadChecker{payload: []byte("abc"), abort: abort}
	if _, err := out.Write(bytes.Repeat(out.payload, 3)[:7]); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Write([]byte("bcb")); err == nil || ctx.Err() == nil {
		t.Errorf("error %v, and the context has %v", err, ctx.Err())
	}
}
