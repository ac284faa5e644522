package admin

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

func TestAnOperationThatHangsIsAnswered(t *testing.T) {
	for path, limit := range map[string]time.Duration{"drain": decisionTimeout, "revoke": decisionTimeout, "unrevoke": decisionTimeout, "log-level": decisionTimeout, "reload": reloadTimeout} {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				free := make(chan struct{})
				defer close(free)
				control, err := NewControl(ControlOptions{
					Status: func() Status { return Status{} }, Ready: func() error { return nil }, Registry: NewMetrics(Build{}).Registry(),
					Moving: func() error { return errors.New("decisions has not moved since noon") },
					Operations: Operations{
						Reload:   func(context.Context, bool) ([]string, error) { <-free; return nil, nil },
						Drain:    func(string, string, bool) (DrainEffect, error) { <-free; return DrainEffect{}, nil },
						Order:    func(context.Context, RevokeOrder) (Revoked, error) { <-free; return Revoked{}, nil },
						LogLevel: func(string) error { <-free; return nil },
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				method, body := "POST", map[string]string{"drain": `{"cluster":"a","upstream":"b"}`, "log-level": `{"level":"info"}`}[path]
				switch path {
				case "log-level":
					method = "PUT"
				case "revoke", "unrevoke":
					body = `{"client":"a"}`
				}
				began := time.Now()
				w := askHandler(control.http.Handler, method, "/control/v1/"+path, body)
				if w.Code != 504 || !strings.Contains(w.Body.String(), "no result after") || !strings.Contains(w.Body.String(), "decisions has not moved since noon") {
					t.Errorf("%d %s", w.Code, w.Body)
				}
				if took := time.Since(began); took != limit+cancelGrace {
					t.Errorf("after %v, want %v", took, limit+cancelGrace)
				}
			})
		})
	}
}

func TestAnOperationThatPanicsIsAnswered(t *testing.T) {
	defer guarded.Listen(func(guarded.Panic) {})()
	c := newControlled(t, func(o *ControlOptions) {
		o.Operations.Order = func(context.Context, RevokeOrder) (Revoked, error) { panic("planted") }
	})
	if code, body := c.ask(t, "POST", "/control/v1/unrevoke", `{"client":"a"}`); code != 500 || !strings.Contains(body, "see its log") {
		t.Errorf("%d %s", code, body)
	}
}
