package clients

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// eksUser is the ID of a made-up access key, and its user in the cluster.
const eksUser = "erika"

// The real AWS CLI writes the kubeconfig and is its login plugin. Amazon's side is
// faked, and a second server takes the place of its load balancer.
func TestClientEKS(t *testing.T) {
	install(t, "aws")
	described := object{"cluster": object{
		"name": "prod", "arn": "arn:aws:eks:eu-west-1:111122223333:cluster/prod", "status": "ACTIVE",
		"endpoint":             upstreams[0].URL(),
		"certificateAuthority": object{"data": []byte(read(t, cluster.CAFile()))},
	}}
	eks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(described) }))
	defer eks.Close()

	r := newRelay(t, eksUser)
	r.export("AWS_ENDPOINT_URL", eks.URL)
	r.export("AWS_EC2_METADATA_DISABLED", "true")
	r.export("AWS_DEFAULT_REGION", "eu-west-1")
	r.export("AWS_ACCESS_KEY_ID", eksUser)
	r.export("AWS_SECRET_ACCESS_KEY", "made-up")
	script := strings.TrimSpace(r.recipe("aws eks update-kubeconfig")) + proxyFlags + " --port=0 --servers=" + upstreams[1].URL()
	r.plain = r.launch(script).await(`Starting to serve on (\S+)\n`)
	r.checkKubectlWatch()
}

const authenticatorFormat = `apiVersion: v1
kind: Config
current-context: eks
clusters: [{name: eks, cluster: {server: %q}}]
contexts: [{name: eks, context: {cluster: eks}}]
`

// startAuthenticator starts a webhook that accepts the tokens of eksUser, and
// returns the flag with which an API server asks it.
func startAuthenticator(dir string) (webhook *httptest.Server, flag string, err error) {
	webhook = httptest.NewServer(http.HandlerFunc(reviewToken))
	config := filepath.Join(dir, "authenticator.yaml")
	return webhook, "--authentication-token-webhook-config-file=" + config, os.WriteFile(config, fmt.Appendf(nil, authenticatorFormat, webhook.URL), 0o600)
}

// reviewToken answers a TokenReview. A token of EKS is a signed URL.
func reviewToken(w http.ResponseWriter, r *http.Request) {
	var review struct {
		APIVersion string
		Spec       struct{ Token string }
	}
	json.NewDecoder(r.Body).Decode(&review)
	url, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(review.Spec.Token, "k8s-aws-v1."))
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(object{"apiVersion": review.APIVersion, "kind": "TokenReview", "status": object{
		"authenticated": err == nil && strings.Contains(string(url), "X-Amz-Credential="+eksUser),
		"user":          object{"username": eksUser, "groups": []string{"ops"}},
	}})
}
