package header

import (
	"net/http"
	"slices"
	"testing"
)

func TestOnlyAUserAndGroupsCanBeRequested(t *testing.T) {
	user, groups, err := Requested(http.Header{"Impersonate-User": {"ann"}, "impersonate-group": {"dev"}, "If-Match": {"x"}})
	if err != nil || user != "ann" || !slices.Equal(groups, []string{"dev"}) {
		t.Errorf("%q in %q, error %v; want ann in dev", user, groups, err)
	}
	if user, _, err := Requested(http.Header{"Accept": {"*/*"}}); err != nil || user != "" {
		t.Errorf("without such headers: %q, %v", user, err)
	}
	for _, in := range []http.Header{
		{"Impersonate-User": {"ann"}, "Impersonate-Uid": {"7"}},
		{"Impersonate-User": {"ann", "ben"}},
		{"Impersonate-User": {""}},
		{"Impersonate-Group": {"dev"}},
	} {
		if user, _, err := Requested(in); err == nil {
			t.Errorf("%v is accepted as %q", in, user)
		}
	}
}
