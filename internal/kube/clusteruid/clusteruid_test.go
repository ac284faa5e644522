package clusteruid

import "testing"

func TestParse(t *testing.T) {
	for body, want := range map[string][2]any{
		`{"metadata":{"name":"kube-system","uid":"1"}}`: {"1", true},
		`{"metadata":{"name":"default","uid":"2"}}`:     {"2", false},
		`{"kind":"Status","code":403}`:                  {"", false},
		`<html>`:                                        {"", false},
	} {
		if uid, ok := Parse([]byte(body)); [2]any{uid, ok} != want {
			t.Errorf("%s: %q, %t", body, uid, ok)
		}
	}
}
