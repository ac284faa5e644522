package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// PodPath returns the path of a log's pod.
func PodPath(logPath string) string {
	return strings.TrimSuffix(strings.TrimSuffix(logPath, "/"), "/log")
}

// Pod reads the pod of a log from the current attempt's API server, with the log's identity, and
// decodes it into pod. It returns false if the server refuses that, or if the pod is gone. The error is
// [ErrRetryAfter] if the client is throttled.
func (s *Source) Pod(pod any, timeout time.Duration) (bool, error) {
	x := &s.x
	ctx, cancel := context.WithTimeout(x.attempt.ctx, timeout)
	defer cancel()
	u := x.attempt.Value()
	request := x.newSideGet(PodPath(x.EscapedPath))
	request.Header["Accept"] = []string{"application/json"}
	resp, err := x.Cluster.sendBesideLog(ctx, x.Account.Claim, u, x.Sender.Connections(u), request)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusTooManyRequests:
		return false, ErrRetryAfter
	case Transient(resp.StatusCode):
		return false, fmt.Errorf("get the pod of a log: HTTP %d", resp.StatusCode)
	case resp.StatusCode != http.StatusOK:
		return false, nil
	}
	return true, json.NewDecoder(io.LimitReader(resp.Body, callLimit)).Decode(pod)
}

// newSideGet returns a short request that accompanies the current attempt of a stream, with the stream's identity.
func (x *exchange) newSideGet(target string) *httpclient.Request {
	u := x.attempt.Value()
	x.prepareHeader(u)
	request := newGet(u, x.serverPath(u)+target, x.out.request.Header)
	delete(request.Header, hosts.AttemptHeader) // it describes the stream
	request.Shareable = x.out.injected && !x.expectsRefusal(u)
	request.Client = x.Account.Key
	request.MultiClient = x.Account.Client != nil
	return request
}
