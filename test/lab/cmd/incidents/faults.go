package main

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"

	"github.com/kuberelay/kuberelay/test/lab"
)

type object = map[string]any

const (
	rbac     = "/apis/rbac.authorization.k8s.io/v1/"
	webhooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
)

func prepareCluster(ctx context.Context, l *lab.Lab) error {
	role := object{"metadata": object{"name": "relay"}, "rules": []object{{"verbs": []string{"impersonate"}, "apiGroups": []string{""}, "resources": []string{"users", "groups"}}}}
	return errors.Join(l.Create(ctx, rbac+"clusterroles", role), bindRole(ctx, l), l.BindGroup(ctx, "team", "cluster-admin"))
}

func bindRole(ctx context.Context, l *lab.Lab) error {
	return l.Create(ctx, rbac+"clusterrolebindings", object{
		"metadata": object{"name": "relay"}, "roleRef": object{"kind": "ClusterRole", "name": "relay"}, "subjects": []object{{"kind": "User", "name": "relay"}},
	})
}

func alreadyOver() error { return nil }

func noFault(context.Context, *world) (func() error, error) { return alreadyOver, nil }

func removeRoles(ctx context.Context, w *world) (func() error, error) {
	return func() error { return bindRole(ctx, w.lab) }, w.lab.Do(ctx, http.MethodDelete, rbac+"clusterrolebindings/relay", nil, nil)
}

// refuseCredential gives one client's credential a token that the cluster does not know. The client
// calls each host until a request has failed there.
func refuseCredential(ctx context.Context, w *world) (func() error, error) {
	w.file(ciTokenFile, "the-token-of-a-deleted-service-account")
	fail := func(h *host) error {
		return until(ctx, func() error {
			if code, body := send(ctx, http.MethodGet, h.listener+"/api/v1/namespaces/default", "ci", ""); code != http.StatusBadGateway {
				return fmt.Errorf("the client ci gets %d %s", code, body)
			}
			return nil
		})
	}
	return func() error {
		defer w.file(ciTokenFile, w.lab.Token("relay"))
		return errors.Join(w.failsWithReadiness(ctx, 0, http.StatusOK), w.failsWithReadiness(ctx, 1, http.StatusOK))
	}, errors.Join(w.err, w.each(0, fail), w.each(1, fail))
}

// answerAll has the API servers answer all users' requests with a code, through an admission webhook.
func answerAll(code int) fault {
	return func(ctx context.Context, w *world) (func() error, error) {
		hook := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			var review struct{ Request struct{ UID string } }
			_ = json.NewDecoder(r.Body).Decode(&review) // the API server refuses an answer without the UID
			out.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(out, `{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":%q,"status":{"code":%d}}}`, review.Request.UID, code)
		}))
		w.cleanups = append(w.cleanups, hook.Close)
		err := w.lab.Create(ctx, webhooks, object{"metadata": object{"name": "fault"}, "webhooks": []object{{
			"name": "fault.example.org", "sideEffects": "None", "admissionReviewVersions": []string{"v1"},
			"clientConfig": object{"url": hook.URL, "caBundle": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw})},
			"rules":        []object{{"operations": []string{"CREATE"}, "apiGroups": []string{""}, "apiVersions": []string{"v1"}, "resources": []string{"configmaps"}}},
		}}})
		return func() error { return w.lab.Do(ctx, http.MethodDelete, webhooks+"/fault", nil, nil) }, err
	}
}

func failBriefly(ctx context.Context, w *world) (func() error, error) {
	end, err := answerAll(http.StatusInternalServerError)(ctx, w)
	pause(ctx, 2)
	return func() error {
		return w.holds(ctx, `count(sum by (job) (kuberelay_requests_total{code="500"})) == 2`)
	}, errors.Join(err, end())
}

// fillAuditDisks lets no file of the hosts grow.
func fillAuditDisks(ctx context.Context, w *world) (func() error, error) {
	limit := func(size string) error {
		set := func(h *host) error {
			return exec.CommandContext(ctx, "prlimit", fmt.Sprint("--pid=", h.process.Cmd.Process.Pid), "--fsize="+size+":").Run()
		}
		return errors.Join(w.each(0, set), w.each(1, set))
	}
	return func() error { return limit("unlimited") }, limit("0")
}

func runAway(ctx context.Context, w *world) (func() error, error) {
	script, stop := context.WithCancel(ctx)
	for _, s := range w.services {
		go s.call(script, 1.0/30, func(int) string { return "script" })
	}
	return func() error {
		defer stop()
		return w.holds(ctx, `ALERTS{client="script"}`)
	}, nil
}

func killHost(ctx context.Context, w *world) (func() error, error) {
	restart := func(h *host) error { return w.serve(ctx, h) }
	return func() error { return w.each(1, restart) }, w.each(1, func(h *host) error { return h.process.Cmd.Process.Kill() })
}

func cutOffHost(_ context.Context, w *world) (func() error, error) {
	return func() error { return w.each(0, w.connect) }, w.each(0, func(h *host) error {
		for _, door := range h.doors {
			door.Close()
		}
		return nil
	})
}

func drainHost(ctx context.Context, w *world) (func() error, error) {
	order := func(verb string) error {
		return w.each(0, func(h *host) error { return h.command(ctx, "hosts", verb).Run() })
	}
	return func() error { return order("undrain") }, order("drain")
}

// drainLastHost lets one host die while the other is drained.
func drainLastHost(ctx context.Context, w *world) (func() error, error) {
	undrain, drainErr := drainHost(ctx, w)
	restart, killErr := killHost(ctx, w)
	return func() error {
		return errors.Join(w.failsWithReadiness(ctx, 0, http.StatusServiceUnavailable), undrain(), restart())
	}, errors.Join(drainErr, killErr)
}

// stopEtcd freezes etcd, so that requests wait as they do without a quorum.
func stopEtcd(_ context.Context, w *world) (func() error, error) {
	return w.lab.ContEtcd, w.lab.StopEtcd()
}

func killServer(ctx context.Context, w *world) (func() error, error) {
	s := w.lab.Servers[1]
	return func() error { return s.Start(ctx) }, s.Kill()
}

func restartServers(ctx context.Context, w *world) (func() error, error) {
	for _, s := range w.lab.Servers {
		if err := errors.Join(s.Restart(ctx), until(ctx, func() error { return w.calm(ctx) })); err != nil {
			return nil, err
		}
		pause(ctx, 3)
	}
	return alreadyOver, nil
}
