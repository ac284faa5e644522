package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Pod reads the pod of a log from the current attempt's API server, with the log's identity, and
// decodes it into pod. It returns false if the server refuses that.
func (s *Source) Pod(pod any) (bool, error) {
	x := &s.x
	ctx, cancel := context.WithTimeout(x.attempt.ctx, ResumeTimeout)
	defer cancel()
	u := x.attempt.Value()
	path := strings.TrimSuffix(strings.TrimSuffix(x.EscapedPath, "/"), "/log")
	request := newGet(u, x.out.base+path, x.out.request.Header)
	request.Header["Accept"] = []string{"application/json"}
	resp, err := x.Cluster.sendOwn(ctx, x.Account.Claim, u, x.Sender.Connections(u), request)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	switch {
	case Transient(resp.StatusCode):
		return false, fmt.Errorf("get the pod of a log: HTTP %d", resp.StatusCode)
	case resp.StatusCode != http.StatusOK:
		return false, nil
	}
	return true, json.NewDecoder(io.LimitReader(resp.Body, callLimit)).Decode(pod)
}
