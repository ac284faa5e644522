package accesscontrol_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedRulesReviewIsCutDownToThePolicy: bob may read pods of team-a and a few paths.
func TestSharedRulesReviewIsCutDownToThePolicy(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
	var answer http.Handler
	r.Handle("POST "+path, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if got := request.Header.Values("Accept"); len(got) != 1 || got[0] != "application/json" || request.Header.Get("Accept-Encoding") != "" {
			t.Errorf("the API server is asked for %q, %q", got, request.Header.Get("Accept-Encoding"))
		}
		answer.ServeHTTP(w, request)
	}))
	const admin = `{"resourceRules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"]}],"nonResourceRules":[{"verbs":["get"],"nonResourceURLs":["/version","/metrics"]}],"incomplete":false}`
	const own = `{"verbs":["create"],"apiGroups":["authorization.k8s.io"],"resources":["selfsubjectaccessreviews","selfsubjectrulesreviews"]},{"verbs":["create"],"apiGroups":["authentication.k8s.io"],"resources":["selfsubjectreviews"]}`
	const version = `{"verbs":["get"],"nonResourceURLs":["/version"]}`
	const inJSON = `{"spec":{"namespace":"team-a"}}`
	for name, c := range map[string]struct {
		token, kind, asked, status string
		want                       string // status
	}{
		"a namespace of his": {testdaemon.BobToken, "application/json", inJSON, admin,
			`{"resourceRules":[{"verbs":["get","list","watch"],"apiGroups":[""],"resources":["pods","pods/binding","pods/dynamic","pods/eviction","pods/log","pods/resize","pods/status"]},` + own + `],"nonResourceRules":[` + version + `],"incomplete":false}`},
		"in protobuf, another namespace": {testdaemon.BobToken, "application/vnd.kubernetes.protobuf", "k8s\x00\x12\x0a\x12\x08\x0a\x06team-b", admin,
			`{"resourceRules":[` + own + `],"nonResourceRules":[` + version + `],"incomplete":false}`},
		"one who may do everything": {testdaemon.AliceToken, "application/json", inJSON, `{"resourceRules":[{"verbs":["get"],"apiGroups":[""],"resources":["pods"]}],"incomplete":true,"evaluationError":"webhook"}`,
			`{"resourceRules":[{"verbs":["get"],"apiGroups":[""],"resources":["pods"]}],"nonResourceRules":[],"incomplete":true,"evaluationError":"webhook"}`},
		"a question that cannot be read": {testdaemon.BobToken, "application/cbor", inJSON, admin,
			`{"resourceRules":[],"nonResourceRules":[],"incomplete":true,"evaluationError":"kuberelay: cannot read a review of the type \"application/cbor\": send JSON"}`},
		"an answer that cannot be read": {testdaemon.BobToken, "application/json", inJSON, `[]`,
			`{"resourceRules":[],"nonResourceRules":[],"incomplete":true,"evaluationError":"kuberelay: cannot read the cluster's response"}`},
	} {
		t.Run(name, func(t *testing.T) {
			answer = fakeapi.Text(201, `{"kind":"SelfSubjectRulesReview","status":`+c.status+`}`)
			got := r.Do("POST", path, c.asked, "Authorization", "Bearer "+c.token, "Content-Type", c.kind, "Accept", "application/vnd.kubernetes.protobuf,application/json")
			var review struct {
				Kind, APIVersion string
				Status           json.RawMessage
			}
			if err := json.Unmarshal([]byte(got.Body), &review); err != nil || got.Code != 201 || review.Kind != "SelfSubjectRulesReview" || review.APIVersion != "authorization.k8s.io/v1" {
				t.Errorf("answer %d %s: %v", got.Code, got.Body, err)
			}
			if diff := cmp.Diff(c.want, string(review.Status)); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
	answer = fakeapi.Text(400, "no namespace on request")
	if got := r.Do("POST", path, `{}`, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json"); got.Code != 400 || !strings.Contains(got.Body, "no namespace") {
		t.Errorf("the cluster's refusal arrives as %d %s", got.Code, got.Body)
	}
	answer = fakeapi.RSTMidBody(1000, 10)
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("POST "+path+" HTTP/1.1\nHost: localhost\nContent-Type: application/json\nContent-Length: 2"+testdaemon.Bearer(testdaemon.BobToken)) + "{}")
	if got := w.Receive("POST"); got.Err == nil {
		t.Errorf("an answer that breaks off arrives as %d %s", got.Code, got.Body)
	}
}

// TestSharedReviewsAreReadHoweverTheyAreSent: some clients send chunks, and do not say before
// how much there will be.
func TestSharedReviewsAreReadHoweverTheyAreSent(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const path = "/apis/authorization.k8s.io/v1/"
	const rules, access = "selfsubjectrulesreviews", "selfsubjectaccessreviews"
	received := make(chan int, 10)
	for _, review := range []string{rules, access} {
		r.Handle("POST "+path+review, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			body, err := io.ReadAll(request.Body)
			if err != nil {
				t.Error(err)
			}
			received <- len(body)
			fakeapi.Text(201, `{"status":{"allowed":true,"resourceRules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"]}]}}`).ServeHTTP(w, request)
		}))
	}
	const short, denied = `{"spec":{"namespace":"team-a"}}`, `{"spec":{"resourceAttributes":{"verb":"delete","resource":"pods"}}}`
	long := `{"spec":{"namespace":"team-a"},"x":"` + strings.Repeat("x", 16<<10) + `"}`
	const tooLong = `"resourceRules":[],"nonResourceRules":[],"incomplete":true,"evaluationError":"kuberelay: cannot read a review of more than 16 KiB: send only its namespace"`
	for _, c := range []struct {
		name, review, body string
		chunked            bool
		want               string
	}{
		{"rules, in chunks", rules, short, true, `"resources":["pods","pods/binding"`},
		{"rules, too long", rules, long, false, tooLong},
		{"rules, too long, in chunks", rules, long, true, tooLong},
		{"access, in chunks", access, denied, true, `"allowed":false`},
	} {
		framing, body := fmt.Sprintf("Content-Length: %d", len(c.body)), c.body
		if c.chunked {
			half := len(c.body) / 2
			framing = "Transfer-Encoding: chunked"
			body = fmt.Sprintf("%x\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n", half, c.body[:half], len(c.body)-half, c.body[half:])
		}
		w := r.Connect("proxy")
		w.Send(testdaemon.Lines("POST "+path+c.review+" HTTP/1.1\nHost: localhost\nContent-Type: application/json\n"+framing+testdaemon.Bearer(testdaemon.BobToken)) + body)
		if got := w.Receive("POST"); got.Code != 201 || !strings.Contains(got.Body, c.want) {
			t.Errorf("%s: answer %d %s, want %s", c.name, got.Code, got.Body, c.want)
		}
	}
	close(received)
	var sizes []int
	for n := range received {
		sizes = append(sizes, n)
	}
	if diff := cmp.Diff([]int{len(short), len(long), len(long)}, sizes); diff != "" {
		t.Errorf("bodies that reached the API server (-want +got)\n%s", diff)
	}
}
