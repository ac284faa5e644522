package e2e

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"
)

// crowdGroup is the group whose requests share one seat.
const crowdGroup = "crowd"

// oneSeat configures API Priority and Fairness to give a group one seat on
// each API server, and to reject requests while it is taken. Seats are
// distributed by shares, so a second priority level, which lends all its seats,
// gets so many shares that a single share is less than one seat.
func oneSeat(t *testing.T, group string) {
	t.Helper()
	const path = "/apis/flowcontrol.apiserver.k8s.io/v1"
	type object = map[string]any
	level := func(name string, limited object) object {
		return object{"metadata": object{"name": name}, "spec": object{"type": "Limited", "limited": limited}}
	}
	reject := object{"type": "Reject"}
	all := map[string][]object{
		"/prioritylevelconfigurations": {
			level("chaos-ballast", object{"nominalConcurrencyShares": 1000, "lendablePercent": 100, "limitResponse": reject}),
			level("chaos-crowd", object{"nominalConcurrencyShares": 1, "borrowingLimitPercent": 0, "limitResponse": reject}),
		},
		"/flowschemas": {{
			"metadata": object{"name": "chaos-crowd"},
			"spec": object{
				"priorityLevelConfiguration": object{"name": "chaos-crowd"},
				"matchingPrecedence":         10,
				"rules": []object{{
					"subjects":      []object{{"kind": "Group", "group": object{"name": group}}},
					"resourceRules": []object{{"verbs": []string{"*"}, "apiGroups": []string{"*"}, "resources": []string{"*"}, "clusterScope": true, "namespaces": []string{"*"}}},
				}},
			},
		}},
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, kind := range []string{"/prioritylevelconfigurations", "/flowschemas"} {
		for _, o := range all[kind] {
			check(t, cluster.Create(ctx, path+kind, o))
		}
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		check(t, errors.Join(
			cluster.Do(ctx, http.MethodDelete, path+"/flowschemas/chaos-crowd", nil, nil),
			cluster.Do(ctx, http.MethodDelete, path+"/prioritylevelconfigurations/chaos-crowd", nil, nil),
			cluster.Do(ctx, http.MethodDelete, path+"/prioritylevelconfigurations/chaos-ballast", nil, nil),
		))
	})
}
