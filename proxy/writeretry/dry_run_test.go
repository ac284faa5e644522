package writeretry_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestADryRunJudgesACreateThatWasRewritten(t *testing.T) {
	t.Parallel()
	const sent = `{"metadata":{"labels":{"a":"b"},"name":"a","namespace":""},"spec":{"cpu":0.5}}`
	const stored = `{"metadata":{"labels":{"a":"b"},"name":"a","uid":"1","resourceVersion":"7",` +
		`"creationTimestamp":"2030-01-01T00:00:00Z"},"spec":{"cpu":"500m"},"status":{"ready":1}}`
	with := func(old, text string) string { return strings.Replace(stored, old, text, 1) }
	deleting := with(`"uid"`, `"deletionTimestamp":"2030-01-01T00:00:00Z","uid"`)
	for name, test := range map[string]struct {
		path, stored, body, reject string
		judged                     http.Handler // nil if there must be no dry run
		created                    bool
	}{
		"the same object":   {judged: respond(200, stored), created: true},
		"another status":    {judged: respond(200, with("ready", "failed")), created: true},
		"stored as it was":  {stored: strings.Replace(with(`"500m"`, "0.5"), `"uid"`, `"namespace":"","uid"`, 1), created: true},
		"another value":     {judged: respond(200, with("500m", "1"))},
		"one value more":    {judged: respond(200, with(`"cpu"`, `"runAsUser":0,"cpu"`))},
		"one value less":    {judged: respond(200, with(`"cpu":"500m"`, ""))},
		"replaced since":    {judged: respond(200, with(`"1"`, `"2"`))},
		"deleted since":     {judged: respond(200, deleting)},
		"a refused dry run": {judged: respond(422, stored)},
		"a lost dry run":    {judged: fakeapi.Hangup()},
		"a node":            {path: "/api/v1/nodes"},
		"other labels":      {stored: with(`"b"`, `"c"`)},
		"an older object":   {stored: with("2030", "2020")},
		"being deleted":     {stored: deleting},
		"--reject-methods":  {reject: "PUT"},
		"a Lease":           {path: "/apis/coordination.k8s.io/v1/namespaces/x/leases"},
		"a signing request": {path: "/apis/certificates.k8s.io/v1/certificatesigningrequests"},
		"a namespace":       {path: "/api/v1/namespaces"},
		"an update that needs a version": {
			path: "/apis/policy/v1/namespaces/x/poddisruptionbudgets", judged: respond(200, stored), created: true,
			body: strings.Replace(sent, `""`, `"","resourceVersion":"7"`, 1),
		},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			reject := testdaemon.EditListener(func(l *config.Listener) { l.Filter.RejectMethods = strings.Fields(test.reject) })
			r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(true), reject)
			path, stored, dryRuns := cmp.Or(test.path, pods), cmp.Or(test.stored, stored), 0
			r.Handle("POST "+path, fakeapi.Hangup(), respond(409, "{}"))
			r.Handle("GET "+path+"/a", respond(200, stored))
			if test.judged != nil {
				dryRuns = 1
				r.Handle("PUT "+path+"/a", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
					if body, _ := io.ReadAll(q.Body); string(body) != cmp.Or(test.body, sent) || q.URL.RawQuery != "dryRun=All&fieldValidation=Strict" {
						t.Errorf("the dry run is %s with %s", q.URL, body)
					}
					test.judged.ServeHTTP(w, q)
				}))
			}
			got := r.Do("POST", path+"?fieldValidation=Strict", sent, "Content-Type", "application/json")
			if test.created && (got.Code != 201 || got.Body != stored) || !test.created && got.Code != 502 {
				t.Errorf("got %+v, want it created: %t", got, test.created)
			}
			if posts, puts := r.Received("POST "+path), r.Received("PUT "+path+"/a"); posts != 2 || puts != dryRuns {
				t.Errorf("%d creates and %d dry runs, want 2 and %d", posts, puts, dryRuns)
			}
		})
	}
}

func TestACreateInProtobufIsJudgedInJSON(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path, finalizer, noPhase = "/api/v1/namespaces", "\x12\x03\x0a\x01f", "\x1a\x02\x0a\x00"
		sent := metav1.PartialObjectMetadata{Name: "a"}
		stored := sent
		stored.UID, stored.CreationTimestamp = "1", metav1.Unix(1893456000, 0)
		for fields, code := range map[string]int{noPhase: 201, finalizer: 502} {
			r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(true))
			r.Handle("POST "+path, fakeapi.Hangup(), respond(409, "{}"))
			r.Handle("GET "+path+"/a", respond(200, inProtobuf(&stored, "")), respond(200, newPod))
			r.Handle("PUT "+path+"/a", respond(200, newPod))
			got := r.Do("POST", path, inProtobuf(&sent, fields), "Content-Type", protobuf)
			if got.Code != code || code == 201 && got.Body != inProtobuf(&stored, "") {
				t.Errorf("%q: got %+v, want %d", fields, got, code)
			}
		}
	})
}
