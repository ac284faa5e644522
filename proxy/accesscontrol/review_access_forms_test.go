package accesscontrol

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestAnAccessReviewIsReadAsTheAPIServerReadsIt(t *testing.T) {
	p, err := policy.Compile(policy.Config{Name: "logs", Rules: []policy.Rule{
		{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods/log"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	request, err := policy.Parse(http.MethodPost, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", "", false)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		contentType, about string
		refused            bool
	}{
		{"application/json", `"resource":"pods","subresource":"log"`, false},
		{"application/json", `"resource":"pods/log"`, false},
		{"application/json", `"resource":"pods/exec"`, true},
		{"application/json", `"resource":"secrets"`, true},
		{"", `"resource":"secrets"`, true},
		{"", `"resource":"pods","subresource":"log"`, false},
	} {
		body := `{"spec":{"resourceAttributes":{"verb":"get",` + c.about + `}}}`
		asked, ok := readReview(&request, http.Header{"Content-Type": {c.contentType}}, []byte(body))
		if refused := ok && asked.refuse(p) != nil; refused != c.refused {
			t.Errorf("%s with the type %q: refused is %v", c.about, c.contentType, refused)
		}
	}
}

func TestARulesReviewWithoutAContentTypeIsJSON(t *testing.T) {
	for _, contentType := range []string{"application/json", ""} {
		review := sentReview{contentType: contentType, body: []byte(`{"spec":{"namespace":"shop"}}`)}
		if namespace, known := review.namespace(); !known || namespace != "shop" {
			t.Errorf("with the type %q: %q, %v", contentType, namespace, known)
		}
	}
}
