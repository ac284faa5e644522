package clients

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// The tests change and inspect the cluster directly, not through kuberelay.

type object = map[string]any

func named(name string) object { return object{"metadata": object{"name": name}} }

func newNamespace(t *testing.T) string {
	t.Helper()
	name := "test-" + strings.ToLower(rand.Text()[:8])
	check(t, cluster.Create(t.Context(), "/api/v1/namespaces", named(name)))
	return name
}

// in returns the path of a resource of the core group in the client's namespace.
func (r *relay) in(resource string) string {
	return "/api/v1/namespaces/" + r.namespace + "/" + resource
}

func (r *relay) create(resource string, o object) {
	r.t.Helper()
	check(r.t, cluster.Create(r.t.Context(), r.in(resource), o))
}

// createPod creates a pod on a node, with a container that has these ports.
func (r *relay) createPod(name string, ports ...object) {
	r.t.Helper()
	pod := named(name)
	pod["spec"] = object{"nodeName": cluster.Nodes()[0], "containers": []object{{"name": "main", "image": "lab", "ports": ports}}}
	r.create("pods", pod)
}

// schedule lets a pod start. The lab has no scheduler, so a program that waits
// for a pod does so for as long as the test wants.
func (r *relay) schedule(pod string) {
	r.t.Helper()
	binding := named(pod)
	binding["target"] = object{"kind": "Node", "name": cluster.Nodes()[0]}
	r.create("pods/"+pod+"/binding", binding)
}

// names lists a resource in the client's namespace, without the deleted objects
// that only wait for a garbage collector, which the lab lacks.
func (r *relay) names(resource string) (names []string) {
	r.t.Helper()
	var list struct {
		Items []struct {
			Metadata struct {
				Name       string
				Finalizers []string
			}
		}
	}
	check(r.t, cluster.Do(r.t.Context(), http.MethodGet, r.in(resource), nil, &list))
	for _, item := range list.Items {
		if !slices.Contains(item.Metadata.Finalizers, "foregroundDeletion") {
			names = append(names, item.Metadata.Name)
		}
	}
	return names
}

// has returns a check that a resource has exactly these objects.
func (r *relay) has(resource string, want ...string) func() error {
	return func() error {
		if got := r.names(resource); !slices.Equal(got, want) {
			return fmt.Errorf("the %s are %q, want %q", resource, got, want)
		}
		return nil
	}
}

// counts returns a check that a resource has so many objects.
func (r *relay) counts(resource string, want int) func() error {
	return func() error {
		if got := len(r.names(resource)); got != want {
			return fmt.Errorf("there are %d %s, want %d", got, resource, want)
		}
		return nil
	}
}
