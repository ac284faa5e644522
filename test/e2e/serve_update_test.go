package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
)

// TestServeUpdatesAndDoesNotCreate makes real writes with a policy that lacks create.
func TestServeUpdatesAndDoesNotCreate(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	bob := people(t, "bob")[0]
	s := startServe(t, setup{
		policies: []string{`{name: edit, rules: [{verbs: [update, patch], apiGroups: [""], resources: [limitranges]}]}`},
		clients:  []string{bob.client("edit")},
	})
	check(t, cluster.Create(ctx, "/api/v1/namespaces", object{"metadata": object{"name": "updates"}}))
	const path = "/api/v1/namespaces/updates/limitranges"
	check(t, cluster.Create(ctx, path, object{"metadata": object{"name": "old"}}))
	core, err := coreclient.NewForConfig(&rest.Config{
		Host: s.team, BearerToken: bob.token, CAFile: cluster.CAFile(),
		ContentType: runtime.ContentTypeProtobuf,
	})
	check(t, err)
	ranges, text := core.LimitRanges("updates"), strings.Repeat("<ü>", 20_000)
	for how, write := range map[string]func(name string) (*corev1.LimitRange, error){
		"put": func(name string) (*corev1.LimitRange, error) {
			return ranges.Update(ctx, &corev1.LimitRange{Name: name, Annotations: map[string]string{"put": text}}, metav1.UpdateOptions{})
		},
		"apply": func(name string) (*corev1.LimitRange, error) {
			body := "apiVersion: v1\nkind: LimitRange\nmetadata:\n  name: " + name + "\n  annotations: {apply: " + text + "}\n"
			return ranges.Patch(ctx, name, types.ApplyPatchType, []byte(body), metav1.PatchOptions{FieldManager: "m"})
		},
	} {
		var stored corev1.LimitRange
		_, err := write("old")
		check(t, cluster.Do(ctx, http.MethodGet, path+"/old", nil, &stored))
		if err != nil || stored.Annotations[how] != text {
			t.Errorf("%s of an object: %v, it has %.20q", how, err, stored.Annotations[how])
		}
		if _, err := write("new"); !apierrors.IsForbidden(err) || cluster.Do(ctx, http.MethodGet, path+"/new", nil, nil) == nil {
			t.Errorf("%s of a missing object: %v", how, err)
		}
	}
}
