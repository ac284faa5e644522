package policy

import "testing"

func TestOnlyTheNameOfAnRBACObjectMayHaveABackslash(t *testing.T) {
	const group = "/apis/rbac.authorization.k8s.io/v1/"
	for _, collection := range []string{"clusterroles", "clusterrolebindings", "namespaces/a/roles", "namespaces/a/rolebindings"} {
		prefix := group + collection + "/"
		r, err := Parse("DELETE", prefix+"EU%5CAD%5cann", "", false)
		if err != nil || r.Info.Name != `EU\AD\ann` || r.Info.Subresource != "" {
			t.Errorf("%s: %+v, %v", collection, r.Info, err)
		}
		for _, name := range []string{
			"%5C", "%5Ca", "a%5C", "a%5C%5Cb", "a%5C..", "..%5Ca", "a%5C.%5Cb", "a%5C%2e%2E%5Cb", "a%5C..;x%5Cb",
			`a\b`, "a%5Cb/status", "a/b%5Cc", "a%5Cb%2Fc", "a%5C/", "a%255Cb",
		} {
			if Canonical(prefix+name) == nil {
				t.Errorf("%s is accepted", prefix+name)
			}
		}
	}
	for _, path := range []string{
		group + "namespaces/a%5Cb/roles/c", group + "namespaces/a%5Cb", group + "clusterroles%5Ca", group + "others/a%5Cb",
		group + "namespaces/a%5Cb/roles/c%5Cd", "/apis/example.org/v1/clusterroles/a%5Cb",
	} {
		if Canonical(path) == nil {
			t.Errorf("%s is accepted", path)
		}
	}
}
