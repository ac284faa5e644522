package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"
)

func tokenOf(user string) string { return "a-token-for-incidents-0123456789abcdef-" + user }

// send returns the code 0 if there is no answer.
func send(ctx context.Context, method, target, user, body string) (code int, answer []byte) {
	ctx, cancel := context.WithTimeout(ctx, 6*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "http://"+target, strings.NewReader(body))
	if err != nil {
		return 0, []byte(err.Error())
	}
	if user != "" {
		r.Header = http.Header{"Authorization": {"Bearer " + tokenOf(user)}, "Content-Type": {"application/json"}}
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer resp.Body.Close()
	answer, _ = io.ReadAll(resp.Body) // a part does not decode
	return resp.StatusCode, answer
}

// balance checks the hosts as a load balancer does.
func (s *service) balance(ctx context.Context) {
	for pause(ctx, 0.25) {
		for n := range s.hosts {
			code, _ := send(ctx, http.MethodGet, s.hosts[n].metrics+"/readyz?cluster=prod", "", "")
			s.hosts[n].ready.Store(code == http.StatusOK)
		}
	}
}

// call sends requests to the hosts in turn, and avoids one that is not ready. Each is the dry run of
// a write, which needs the audit log, admission and etcd.
func (s *service) call(ctx context.Context, every float64, user func(n int) string) {
	for n := 0; pause(ctx, every); n++ {
		h := &s.hosts[n%2]
		if !h.ready.Load() {
			h = &s.hosts[1-n%2]
		}
		go send(ctx, http.MethodPost, h.listener+"/api/v1/namespaces/default/configmaps?dryRun=All", user(n), `{"metadata":{"name":"c"}}`)
	}
}
