package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

// download is an exec or a port-forward, in which a pod sends a payload until the client's input ends.
type download struct {
	forward bool // a port-forward; false: an exec
	spdy    bool // false: WebSocket
	payload string
}

// run returns when the pod has finished, which it does after the end of in.
func (d download) run(ctx context.Context, config *rest.Config, in io.Reader, out io.Writer) error {
	if d.forward {
		return d.runForward(ctx, config, in, out)
	}
	executor, err := newExecutor(config, sendingPods+d.payload+"/exec?command=cat&container=app&stdin=true&stdout=true&stderr=true", d.spdy)
	if err != nil {
		return err
	}
	return executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: in, Stdout: out, Stderr: io.Discard})
}

// runForward opens the streams that kubectl port-forward opens for a connection. It has no local
// port, which would only take CPU time from the proxy.
func (d download) runForward(ctx context.Context, config *rest.Config, in io.Reader, out io.Writer) error {
	dialer, err := d.dialer(config)
	if err != nil {
		return err
	}
	conn, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	open := func(kind string) (httpstream.Stream, error) {
		return conn.CreateStream(http.Header{"Streamtype": {kind}, "Port": {"80"}, "Requestid": {"0"}})
	}
	if _, err := open("error"); err != nil {
		return err
	}
	data, err := open("data")
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(data, in) // the other direction fails too
		_ = data.Close()
	}()
	_, err = io.Copy(out, data)
	return cmp.Or(err, ctx.Err())
}

func (d download) dialer(config *rest.Config) (httpstream.Dialer, error) {
	target, err := url.Parse(config.Host + sendingPods + d.payload + "/portforward")
	if err != nil {
		return nil, err
	}
	if !d.spdy {
		return portforward.NewSPDYOverWebsocketDialerForStreaming(target, config)
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	return spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, target), nil
}

// payloadChecker compares what it is given with the repetitions of a payload.
type payloadChecker struct {
	payload  []byte
	received atomic.Int64
	abort    context.CancelCauseFunc // client-go only logs the error of a write
}

func (c *payloadChecker) Write(p []byte) (int, error) {
	for left := p; len(left) > 0; {
		at := c.received.Load()
		want := c.payload[at%int64(len(c.payload)):]
		n := min(len(left), len(want))
		if !bytes.Equal(left[:n], want[:n]) {
			err := fmt.Errorf("wrong data in the %d bytes from byte %d", n, at)
			c.abort(err)
			return len(p) - len(left), err
		}
		c.received.Add(int64(n))
		left = left[n:]
	}
	return len(p), nil
}
