package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// watchEvent is what a watch of any kind says of a change.
type watchEvent struct {
	Type    string
	Version int
}

const (
	asTable    = "application/json;as=Table;g=meta.k8s.io;v=v1"
	asProtobuf = "application/vnd.kubernetes.protobuf"
	asMetadata = "application/vnd.kubernetes.protobuf;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
)

// steady is the name of an object that changes as long as the test runs.
const steady = "steady"

// watchKind is a way to ask for a watch. VERSION in its query is where the test begins.
type watchKind struct{ query, accept string }

// allWatchKinds are for the config maps of a namespace, all of them but one on all.
var allWatchKinds = []watchKind{
	{"resourceVersion=VERSION&fieldSelector=metadata.name%3D" + steady, "application/json"},
	{"resourceVersion=VERSION", "application/json"},
	{"resourceVersion=VERSION&timeoutSeconds=1200", "application/json"},
	{"resourceVersion=VERSION&labelSelector=streams%3Dyes", "application/json"},
	{"resourceVersion=VERSION&allowWatchBookmarks=true", "application/json"},
	{"", "application/json"},
	{"resourceVersion=0", "application/json"},
	{"sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", "application/json"},
	{"resourceVersion=VERSION", asTable},
	{"resourceVersion=VERSION&includeObject=None", asTable},
	{"resourceVersion=VERSION", asProtobuf},
	{"resourceVersion=VERSION", asMetadata},
	{"sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", asProtobuf},
}

// servedWatchKinds are those that the lab's API servers serve.
func servedWatchKinds() []watchKind {
	return slices.DeleteFunc(slices.Clone(allWatchKinds), func(k watchKind) bool {
		return strings.Contains(k.query, "sendInitialEvents") && !hasWatchLists()
	})
}

// readEvents reads a watch until the event for which last is true.
func readEvents(body io.Reader, accept string, last func(watchEvent) bool) (events []watchEvent, err error) {
	in := bufio.NewReaderSize(body, 1<<20)
	for {
		var e watchEvent
		if strings.Contains(accept, "protobuf") {
			e, err = readProtobuf(in)
		} else {
			e, err = readJSON(in)
		}
		if err != nil {
			return events, err
		}
		if e.Type == "BOOKMARK" {
			continue
		}
		events = append(events, e)
		if last(e) {
			return events, nil
		}
	}
}

// parsedEvents maps a line to its [watchEvent]. Dozens of watches get the same lines, and
// parsing them all with the race detector would starve the API servers.
var parsedEvents sync.Map

func readJSON(in *bufio.Reader) (e watchEvent, err error) {
	line, err := in.ReadBytes('\n')
	if err != nil {
		return e, err
	}
	if known, ok := parsedEvents.Load(string(line)); ok {
		return known.(watchEvent), nil
	}
	var frame struct {
		Type   string
		Object struct {
			Metadata struct{ ResourceVersion string }
		}
	}
	if err := json.Unmarshal(line, &frame); err != nil {
		return e, fmt.Errorf("%w: %s", err, line)
	}
	e.Type = frame.Type
	e.Version, _ = strconv.Atoi(frame.Object.Metadata.ResourceVersion) // an ERROR has none
	parsedEvents.Store(string(line), e)
	return e, nil
}

func readProtobuf(in io.Reader) (e watchEvent, err error) {
	var size [4]byte
	if _, err := io.ReadFull(in, size[:]); err != nil {
		return e, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(in, frame); err != nil {
		return e, err
	}
	var event metav1.WatchEvent
	if err := event.Unmarshal(frame); err != nil {
		return e, err
	}
	var wrapped runtime.Unknown
	if err := wrapped.Unmarshal(bytes.TrimPrefix(event.Object.Raw, []byte("k8s\x00"))); err != nil {
		return e, err
	}
	e.Type = event.Type
	if e.Type == "ERROR" {
		return e, nil
	}
	var object metav1.PartialObjectMetadata // the first field of all objects is the same
	if err := object.ObjectMeta.Unmarshal(firstField(wrapped.Raw)); err != nil {
		return e, err
	}
	e.Version, err = strconv.Atoi(object.ResourceVersion)
	return e, err
}

// firstField is the content of a message's first field.
func firstField(message []byte) []byte {
	if len(message) == 0 {
		return nil
	}
	length, n := binary.Uvarint(message[1:])
	return message[1+n:][:length]
}

// churn creates, changes and deletes config maps through the lab's own way in,
// until stop is closed. Then it creates one last, whose version it returns.
func churn(ctx context.Context, namespace string, stop <-chan struct{}) (last int, err error) {
	path := "/api/v1/namespaces/" + namespace + "/configmaps"
	object := func(name string, i int) map[string]any {
		return map[string]any{
			"metadata": map[string]any{"name": name, "labels": map[string]any{"streams": "yes"}},
			"data":     map[string]any{"i": strconv.Itoa(i), "padding": strings.Repeat("x", i%7*3000)},
		}
	}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ; i++ {
		// The server that gets a write may just be dying: what comes of it, the
		// watches say.
		name := fmt.Sprintf("object-%d", i/3)
		switch i % 3 {
		case 0:
			_ = cluster.Do(ctx, http.MethodPost, path, object(name, i), nil)
		case 1:
			_ = cluster.Do(ctx, http.MethodPut, path+"/"+name, object(name, i), nil)
		case 2:
			_ = cluster.Do(ctx, http.MethodDelete, path+"/"+name, nil, nil)
			_ = cluster.Do(ctx, http.MethodPut, path+"/"+steady, object(steady, i), nil)
		}
		select {
		case <-tick.C:
			continue
		case <-stop:
		}
		if err := cluster.Create(ctx, path, object("last", 0)); err != nil {
			return 0, err
		}
		var created struct {
			Metadata struct{ ResourceVersion string }
		}
		if err := cluster.Do(ctx, http.MethodGet, path+"/last", nil, &created); err != nil {
			return 0, err
		}
		return strconv.Atoi(created.Metadata.ResourceVersion)
	}
}

// frozen is the server that stands still for a while, and is never killed.
const frozen = 2

// disturbances are what happens to API servers while streams are open, each with
// its end.
func disturbances(ctx context.Context, r *relay) []func() error {
	servers := cluster.Servers
	back := func(i int) error {
		if err := servers[i].Start(ctx); err != nil {
			return err
		}
		r.awaitState(servers[i].Address(), "READY", time.Minute)
		return nil
	}
	return []func() error{
		func() error { return errors.Join(servers[0].Kill(), pauseFor(ctx, 3*time.Second), back(0)) },
		func() error { return errors.Join(servers[1].Term(ctx), back(1)) },
		func() error {
			if err := servers[frozen].Stop(); err != nil {
				return err
			}
			r.awaitState(servers[frozen].Address(), "DOWN", waitLimit)
			err := errors.Join(pauseFor(ctx, sized(time.Second, 7*time.Second)), servers[frozen].Cont())
			r.awaitState(servers[frozen].Address(), "READY", time.Minute)
			return err
		},
		func() error { return errors.Join(servers[1].Kill(), back(1)) },
		func() error { return errors.Join(servers[0].Kill(), back(0)) },
	}
}

func pauseFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestStreamsGoOn has watches of all kinds, a client-go informer, kubectl get -w
// and kubectl logs -f open while one API server after the other is killed,
// ended and frozen, and objects change 20 times a second. None of them ends, and
// each watch has the events that the API servers' own history has.
func TestStreamsGoOn(t *testing.T) {
	restored(t)
	pod := newPod(t)
	r := frontAll(t)
	namespace := r.namespace()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	path := "/api/v1/namespaces/" + namespace + "/configmaps"
	check(t, cluster.Create(ctx, path, map[string]any{"metadata": map[string]any{"name": steady, "labels": map[string]any{"streams": "yes"}}}))
	var begin struct {
		Metadata struct{ ResourceVersion string }
	}
	check(t, cluster.Do(ctx, http.MethodGet, path, nil, &begin))
	version := begin.Metadata.ResourceVersion

	watchKinds := servedWatchKinds()
	var last atomic.Int64
	isLast := func(e watchEvent) bool { return last.Load() > 0 && int64(e.Version) >= last.Load() }
	got := make([][]watchEvent, 40)
	var watches sync.WaitGroup
	want := make([][]watchEvent, 2) // of all objects, and of one: the first kind's
	for i := range want {
		query := "&" + watchKinds[0].query
		if i == 0 {
			query = "&resourceVersion=VERSION"
		}
		watches.Go(func() {
			var err error
			if want[i], err = truth(ctx, path+"?watch=true"+query, version, isLast); err != nil {
				t.Errorf("the API server's own watch: %v after %d events", err, len(want[i]))
			}
		})
	}
	for i := range got {
		kind := watchKinds[i%len(watchKinds)]
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+path+"?watch=true&"+strings.ReplaceAll(kind.query, "VERSION", version), nil)
		check(t, err)
		request.Header.Set("Accept", kind.accept)
		resp, err := r.do(request)
		check(t, err)
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("watch %q: HTTP %d %s", kind.query, resp.StatusCode, readAllString(resp))
		}
		watches.Go(func() {
			if got[i], err = readEvents(resp.Body, kind.accept, isLast); err != nil {
				t.Errorf("watch %q as %s: %v after %d events", kind.query, kind.accept, err, len(got[i]))
			}
		})
	}
	// Without watch lists, only a change shows that the initial state of a watch is complete.
	labels := map[string]any{"streams": "yes"}
	check(t, cluster.Do(ctx, http.MethodPut, path+"/"+steady, map[string]any{
		"metadata": map[string]any{"name": steady, "labels": labels}, "data": map[string]any{"i": "first"},
	}, nil))
	informer := startInformer(ctx, t, r, namespace)
	old := startOldInformer(ctx, t, r, namespace)
	retried := startRetryWatcher(ctx, t, r, namespace, version)
	gets := r.startKubectl("get", "configmaps", "-w", "-n", namespace)
	logs := r.startKubectl("logs", "-f", "--tail=1", pod)
	check(t, cluster.AppendLog("line 0\n"))
	logs.expect(t, "line 0")

	stop := make(chan struct{})
	churned := make(chan error, 1)
	go func() {
		version, err := churn(ctx, namespace, stop)
		last.Store(int64(version))
		churned <- err
	}()
	for i, disturb := range disturbances(ctx, r) {
		check(t, disturb())
		line := fmt.Sprintf("line %d", i+1)
		check(t, cluster.AppendLog(line+"\n"))
		if next := <-logs.lines; next != line {
			t.Errorf("kubectl logs -f prints %q, want %q", next, line)
		}
	}
	close(stop)
	check(t, <-churned)
	// The watches may be beyond the last object by now, and wait for another.
	check(t, cluster.Create(ctx, path, map[string]any{"metadata": map[string]any{"name": "over", "labels": labels}}))
	check(t, cluster.Do(ctx, http.MethodPut, path+"/"+steady, map[string]any{"metadata": map[string]any{"name": steady, "labels": labels}}, nil))
	gets.expect(t, "last")
	watches.Wait()
	for i := range got {
		all := want[0]
		if i%len(watchKinds) == 0 {
			all = want[1]
		}
		if diff := cmp.Diff(between(all, version, last.Load()), between(got[i], version, last.Load())); diff != "" {
			t.Errorf("watch %q as %s (-API servers +client)\n%s", watchKinds[i%len(watchKinds)].query, watchKinds[i%len(watchKinds)].accept, diff)
		}
	}
	most := int64(1)
	if !hasWatchLists() {
		most++ // the one that the API server has refused
	}
	if lists, watches := informer(); lists > 1 || watches > most {
		t.Errorf("the informer made %d lists and %d watches, want 1 and %d at most", lists, watches, most)
	}
	if lists, watches, objects := old(); lists != 1 || watches != 1 || objects == 0 {
		t.Errorf("the informer of client-go 1.30 made %d lists and %d watches, and knows %d objects: want 1, 1 and some", lists, watches, objects)
	}
	if n := retried(); n != 1 {
		t.Errorf("RetryWatcher began %d watches, want 1", n)
	}
	_, resumes, err := r.metrics("kuberelay_stream_resumes_total")
	check(t, err)
	for series, n := range resumes {
		if n != "0" {
			t.Log(series, n)
		}
	}
}

// between returns the events after one version and up to another.
func between(events []watchEvent, begin string, end int64) []watchEvent {
	after, _ := strconv.Atoi(begin)
	return slices.DeleteFunc(slices.Clone(events), func(e watchEvent) bool { return e.Version <= after || int64(e.Version) > end })
}

// truth returns the events of a watch at an API server itself, which is not killed. It is
// frozen, though, and may end a watch that cannot keep up with what it has missed. The next
// one then has the last event's version in the place of VERSION.
func truth(ctx context.Context, path, version string, isLast func(watchEvent) bool) (all []watchEvent, err error) {
	for {
		cmd := exec.CommandContext(ctx, kubectlPath, "--kubeconfig="+cluster.KubeconfigFor(frozen), "get", "--raw", strings.ReplaceAll(path, "VERSION", version))
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			return all, err
		}
		events, err := readEvents(out, "application/json", isLast)
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if all = append(all, events...); err != io.EOF || len(events) == 0 {
			return all, err
		}
		version = strconv.Itoa(events[len(events)-1].Version)
	}
}
