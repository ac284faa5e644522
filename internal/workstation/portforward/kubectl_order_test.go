//go:build slow

package portforward

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"testing"

	"k8s.io/kubectl/pkg/util/podutils"
)

func TestPodsAreOrderedAsByKubectl(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	const early, late = `"2026-01-01T00:00:00Z"`, `"2026-01-01T00:00:01Z"`
	for range 300 {
		var items []string
		for i := range 1 + random.IntN(30) {
			items = append(items, fmt.Sprintf(`{"metadata":{"name":"p%d","creationTimestamp":%s,"deletionTimestamp":%s},
				"spec":{"nodeName":%q,"initContainers":[{"name":"i","restartPolicy":%s}]},
				"status":{"phase":%q,"conditions":[{"type":"Ready","status":%q,"lastTransitionTime":%s}],
				"containerStatuses":[{"restartCount":%s}],"initContainerStatuses":[{"name":"i","restartCount":%s}]}}`,
				i, one(early, late, "null"), one(early, late, "null", "null", "null"), one("a", "a", "b", ""), one(`"Always"`, "null"),
				one("Running", "Running", "Running", "Unknown", "Pending", "Failed"), one("True", "True", "False"), one(early, late, "null"),
				one("0", "1"), one("0", "1")))
		}
		list := []byte("[" + strings.Join(items, ",") + "]")
		var ours []*pod
		var theirs podutils.ActivePods
		if err := errors.Join(json.Unmarshal(list, &ours), json.Unmarshal(list, &theirs)); err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(ours, kubectlOrder)
		sort.Sort(sort.Reverse(theirs))
		for i := range ours {
			if ours[i].Metadata.Name != theirs[i].Name {
				t.Fatalf("place %d has %s, and with kubectl %s, of %s", i, ours[i].Metadata.Name, theirs[i].Name, list)
			}
		}
	}
}
