package apigroups

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestRefreshesThatAreAskedForKeepTheirDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, lists := New(), 0
		get := func(_ context.Context, path, _ string) ([]byte, int, error) {
			if path != apiServicesPath {
				return nil, http.StatusNotFound, nil
			}
			if lists++; lists == 1 {
				return []byte(`{"kind":"APIServiceList"}`), http.StatusOK, nil
			}
			return []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`), http.StatusOK, nil
		}
		go func() { _ = table.Run(t.Context(), get, 0, nil) }()
		synctest.Wait()
		if !table.Unknown("example.org", "v1") || table.Unknown("apps", "v1") {
			t.Error("the new group is not the only unknown one")
		}
		began := time.Now()
		for range 10 {
			table.RefreshSoon()
			synctest.Wait()
		}
		<-table.RefreshSoon()
		if took := time.Since(began); lists != 2 || took != minPause || !table.Own("example.org", "v1") {
			t.Errorf("%d lists after %v, want 2 after %v; own: %t", lists, took, minPause, table.Own("example.org", "v1"))
		}
	})
}

func TestNoRefreshHelpsWithoutTheRightToList(t *testing.T) {
	table := New()
	forbidden := func(context.Context, string, string) ([]byte, int, error) { return nil, http.StatusForbidden, nil }
	if err := table.Refresh(t.Context(), forbidden); err != nil || table.Unknown("example.org", "v1") {
		t.Errorf("%v; unknown: %t", err, table.Unknown("example.org", "v1"))
	}
}
