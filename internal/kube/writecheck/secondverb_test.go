package writecheck

import (
	"errors"
	"net/http"
	"testing"
)

func TestAFailedReadOfAStoredObjectIsNotADenial(t *testing.T) {
	for _, line := range []string{
		"POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
		"PUT /apis/rbac.authorization.k8s.io/v1/clusterroles/r",
		"PUT /apis/resource.k8s.io/v1/namespaces/a/resourceclaims/c/status",
	} {
		for _, c := range []struct {
			code       int
			body, want string
		}{
			{200, "{}", "allowed"},
			{403, "{}", "denied"},
			{401, "{}", "passed on"},
			{429, "{}", "passed on"},
			{504, "{}", "passed on"},
			{429, "Too many requests", "failed"},
			{302, "", "failed"},
		} {
			w := writeOf(t, "create,update clusterrolebindings,clusterroles,resourceclaims/status", line, "")
			_, err := w.Check([]byte("{}"), func(method, _ string, _ []byte) (int, []byte, error) {
				if method == http.MethodGet {
					return c.code, []byte(c.body), nil
				}
				return http.StatusOK, []byte(`{"metadata":{"uid":"u"},"roleRef":{"name":"r"}}`), nil
			})
			got := "denied"
			switch refusal, refused := errors.AsType[*Refusal](err); {
			case err == nil:
				got = "allowed"
			case !refused:
				got = "failed"
			case refusal.Code == c.code && refusal.Status != nil:
				got = "passed on"
			}
			if got != c.want {
				t.Errorf("%s, after the response %d %q: %s (%v), want %s", line, c.code, c.body, got, err, c.want)
			}
		}
	}
}
