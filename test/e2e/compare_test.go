package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// compared is a request that is sent through both proxies. In its path, NS is the
// tenant's namespace in the core group, WIDGETS its custom resources, and VERSION a
// resource version before their objects were created.
type compared struct {
	name, method, path string
	header, body       string
	lines              int // how much is read of an answer that does not end; 0: all of it
}

const (
	briefWatch = "?watch=true&timeoutSeconds=1"
	dryMap     = `{"metadata":{"name":"dry"},"data":{"a":"ü"}}`
)

var comparedRequests = []compared{
	{name: "version", path: "/version"},
	{name: "discovery", path: "/apis/apps/v1"},
	{name: "aggregated discovery", path: "/api", header: "Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"},
	{name: "an unknown group", path: "/apis/none.example.org/v1"},
	{name: "an object", path: "NS/configmaps/one"},
	{name: "an object in YAML", path: "NS/configmaps/one", header: "Accept: application/yaml"},
	{name: "an object in protobuf", path: "NS/configmaps/one", header: "Accept: " + asProtobuf},
	{name: "an unknown encoding", path: "NS/configmaps/one", header: "Accept: text/csv"},
	{name: "a missing object", path: "NS/configmaps/none"},
	{name: "an object of the cluster", path: "/api/v1/namespaces/kube-system"},
	{name: "a custom resource", path: "WIDGETS/one"},
	{name: "a list", path: "NS/configmaps"},
	{name: "a page", path: "NS/configmaps?limit=1"},
	{name: "a table", path: "NS/configmaps", header: "Accept: " + asTable},
	{name: "a bad selector", path: "NS/configmaps?labelSelector=%21%21"},
	{name: "a bad continue token", path: "NS/configmaps?limit=1&continue=x"},
	{name: "a create", method: "POST", path: "NS/configmaps?dryRun=All", body: dryMap},
	{name: "a create of what exists", method: "POST", path: "NS/configmaps", body: `{"metadata":{"name":"one"}}`},
	{name: "a create with an unknown field", method: "POST", path: "NS/configmaps?dryRun=All", body: `{"metadata":{"name":"dry"},"date":1}`},
	{name: "a create in another namespace", method: "POST", path: "/api/v1/namespaces/kube-system/configmaps?dryRun=All", body: dryMap},
	{name: "a conflict", method: "PUT", path: "NS/configmaps/one", body: `{"metadata":{"name":"one","resourceVersion":"1"}}`},
	{name: "a patch", method: "PATCH", path: "NS/configmaps/one?dryRun=All", header: "Content-Type: application/merge-patch+json", body: `{"data":{"a":"b"}}`},
	{name: "a delete", method: "DELETE", path: "NS/configmaps/one?dryRun=All"},
	{
		name: "a review", method: "POST", path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
		body: `{"spec":{"resourceAttributes":{"verb":"list","resource":"nodes"}}}`,
	},
	{name: "a watch", path: "NS/configmaps" + briefWatch + "&resourceVersion=VERSION"},
	{name: "a watch in protobuf", path: "NS/configmaps" + briefWatch + "&resourceVersion=VERSION", header: "Accept: " + asProtobuf},
	{name: "a watch of tables", path: "NS/configmaps" + briefWatch + "&resourceVersion=VERSION", header: "Accept: " + asTable},
	{name: "a watch without a version", path: "NS/pods" + briefWatch},
	{name: "a watch from version 0", path: "NS/pods" + briefWatch + "&resourceVersion=0"},
	{name: "a watch of one object", path: "NS/configmaps" + briefWatch + "&fieldSelector=metadata.name%3Done"},
	{name: "a watch by its old path", path: "/api/v1/watch/namespaces/NAMESPACE/pods?timeoutSeconds=1"},
	{name: "a watch list", path: "NS/pods" + briefWatch + "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", lines: 1},
	{name: "a watch of custom resources", path: "WIDGETS" + briefWatch},
	{name: "a watch of events", path: "NS/events" + briefWatch},
	{name: "a watch of the cluster", path: "/api/v1/namespaces" + briefWatch + "&fieldSelector=metadata.name%3Dkube-system"},
	{name: "a watch from a bad version", path: "NS/pods" + briefWatch + "&resourceVersion=x"},
	{name: "a log", path: "NS/pods/web/log?tailLines=3"},
	{name: "a followed log", path: "NS/pods/web/log?tailLines=3&follow=true", lines: 3},
	{name: "a followed log with time stamps", path: "NS/pods/web/log?tailLines=3&follow=true&timestamps=true", lines: 3},
	{name: "a followed log with a limit", path: "NS/pods/web/log?tailLines=3&follow=true&limitBytes=9"},
	{name: "the log of a missing container", path: "NS/pods/web/log?follow=true&container=none"},
}

// TestLikeKubectlProxy sends the same requests through kubectl proxy and through
// kuberelay, with the same credential, and compares status, header and body.
func TestLikeKubectlProxy(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	n := newTenant(ctx, t)
	widgets := defineWidgets(ctx, t, n)
	var before stored
	check(t, cluster.Do(ctx, http.MethodGet, n.path("configmaps"), nil, &before))
	for _, name := range []string{"one", "two"} {
		check(t, cluster.Create(ctx, n.path("configmaps"), map[string]any{"metadata": map[string]any{"name": name}}))
	}
	check(t, cluster.AppendLog("first\n\nthird, after an empty line\n"))
	paths := strings.NewReplacer("NS/", n.path(""), "NAMESPACE", n.namespace, "WIDGETS", widgets, "VERSION", before.Metadata.ResourceVersion)

	for who, kubeconfig := range map[string]string{"administrator": cluster.Kubeconfig(), "one namespace": n.kubeconfig} {
		t.Run(who, func(t *testing.T) {
			r := startRelay(t, "--kubeconfig="+kubeconfig, serversFlag())
			r.awaitAllReady(serverIDs(), waitLimit)
			proxies := []string{"http://" + startKubectlProxy(t, kubeconfig), r.URL}
			answers := make([][2]string, len(comparedRequests))
			var all sync.WaitGroup // at once, since each watch takes a second
			for i, c := range comparedRequests {
				all.Go(func() { answers[i] = c.sendToBoth(ctx, t, proxies, paths.Replace(c.path)) })
			}
			all.Wait()
			for i, c := range comparedRequests {
				t.Run(c.name, func(t *testing.T) {
					if diff := cmp.Diff(answers[i][0], answers[i][1]); diff != "" {
						t.Errorf("(-kubectl proxy +kuberelay)\n%s", diff)
					}
				})
			}
		})
	}
}

// sendToBoth returns the answers of kubectl proxy and kuberelay. If those to a watch of one second
// differ, it tries longer watches, because a busy API server may end a watch before its first event.
func (c compared) sendToBoth(ctx context.Context, t *testing.T, proxies []string, path string) (answers [2]string) {
	const brief = "timeoutSeconds=1"
	for _, timeout := range []string{brief, "timeoutSeconds=5", "timeoutSeconds=20"} {
		var both sync.WaitGroup
		for i, name := range []string{"kubectl proxy", "kuberelay"} {
			both.Go(func() {
				var err error
				if answers[i], err = c.send(ctx, proxies[i]+strings.Replace(path, brief, timeout, 1)); err != nil {
					t.Errorf("%s, through %s: %v", c.name, name, err)
				}
			})
		}
		if both.Wait(); answers[0] == answers[1] || !strings.Contains(path, brief) {
			break
		}
	}
	return answers
}

// incidental matches what differs between two answers of API servers to one request.
var incidental = regexp.MustCompile(`(?m)^(Date|Audit-Id|Content-Length): .*\n` +
	`|^Vary: Accept-Encoding\r\n` + // a watch that can be continued is not compressed
	`|"(uid|creationTimestamp|time|continue|serverAddress)": ?"[^"]*"` +
	`|"metadata": ?\{\s*"resourceVersion": ?"\d+"` + // of a list
	`|,"\d+[\dms]+"\]`) // the age in a table

// send returns the answer as text.
func (c compared) send(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, c.method, url, strings.NewReader(c.body))
	if err != nil {
		return "", err
	}
	if c.body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if name, value, ok := strings.Cut(c.header, ": "); ok {
		req.Header.Set(name, value)
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var text strings.Builder
	fmt.Fprintln(&text, resp.Status)
	_ = resp.Header.Write(&text) // never fails
	in := bufio.NewReader(resp.Body)
	for n := 0; err == nil && (c.lines == 0 || n < c.lines); n++ {
		var line string
		line, err = in.ReadString('\n')
		text.WriteString(line)
	}
	if err == io.EOF {
		err = nil
	}
	return incidental.ReplaceAllString(text.String(), ""), err
}

// defineWidgets defines a custom resource, creates an object named one in the tenant's
// namespace, and returns the path of its collection.
func defineWidgets(ctx context.Context, t *testing.T, n tenant) string {
	t.Helper()
	group := n.namespace + ".example.org"
	const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	var definition map[string]any
	check(t, unmarshal(fmt.Appendf(nil, `{"metadata": {"name": "widgets.%s"}, "spec": {
		"group": %[1]q, "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
		"versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {
			"type": "object", "properties": {"status": {"type": "string"}}}}}]}}`, group), &definition))
	check(t, cluster.Create(ctx, definitions, definition))
	t.Cleanup(func() {
		check(t, cluster.Do(context.WithoutCancel(ctx), http.MethodDelete, definitions+"/widgets."+group, nil, nil))
	})
	path := "/apis/" + group + "/v1/namespaces/" + n.namespace + "/widgets"
	for _, s := range cluster.Servers {
		awaitCode(ctx, t, s, n.token, as{}, "GET", path+"?resourceVersion=0", http.StatusOK)
	}
	check(t, cluster.Create(ctx, path, map[string]any{"apiVersion": group + "/v1", "kind": "Widget", "metadata": map[string]any{"name": "one"}}))
	return path
}
