package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestAProbeEndsInOneVerdict(t *testing.T) {
	var (
		passes       = health.Result{Kind: health.Pass, Code: 200}
		unauthorized = health.Result{Kind: health.Credential, Code: 401, Diagnosis: cause.Unauthorized}
		refused      = health.Result{Kind: health.Refused, Diagnosis: cause.ClosedPort, Err: errors.New("connection refused")}
		misnamed     = health.Result{
			Kind: health.Certificate, Diagnosis: cause.CertificateName,
			Err: x509.HostnameError{Certificate: new(x509.Certificate), Host: "a.example.org"},
		}
		noPlugin   = health.Result{Kind: health.Pass, Code: 200, CredentialErr: errors.New("exit status 1")}
		slowPlugin = health.Result{Kind: health.Pass, Code: 200, CredentialErr: context.DeadlineExceeded}
		foreign    = identityFacts{err: verify.ForeignError{Err: verify.ErrOtherUID}}
		unverified = identityFacts{err: verify.ErrNoCredential, lacksOnlyCredential: true}
		ofAUser    = identityFacts{err: verify.ErrNoCredential, lacksOnlyCredential: true, personal: true}
	)
	of := func(r health.Result) responseFacts { return responseFacts{raw: r, path: "/readyz"} }
	ofHost := func(path string, problem hosts.Problem) responseFacts {
		r := health.Result{Kind: health.NotReady, Code: 503, Host: &hosts.Report{Cluster: "prod", Problem: problem}}
		return responseFacts{raw: r, path: path, mayBeHost: true}
	}
	for name, c := range map[string]struct {
		facts probeFacts
		kind  health.ResultKind
		cause cause.Cause
		text  string
	}{
		"a pass":        {probeFacts{response: of(passes)}, health.Pass, cause.None, "passes"},
		"a closed port": {probeFacts{response: of(refused)}, health.Refused, cause.ClosedPort, "refused"},
		"only new connections fail": {
			probeFacts{response: responseFacts{raw: refused, onlyConnectingFails: true}}, health.Local, cause.ClosedPort, "",
		},
		"a pass without a refused credential": {
			probeFacts{response: responseFacts{raw: passes, omitted: verify.CredentialRefused}},
			health.Pass, cause.ProbedAnonymously, "continue without it",
		},
		"a DOWN server returns, and refuses the credential": {
			probeFacts{response: of(unauthorized), state: health.Down, omitsNext: true}, health.Local, cause.Unauthorized, "",
		},
		"a refusal in idle mode": {probeFacts{response: of(unauthorized), pluginPaused: true}, health.Local, cause.Unprobed, ""},
		"a host's refusal": {
			probeFacts{response: responseFacts{raw: unauthorized, mayBeHost: true, viaHosts: true}},
			health.Credential, cause.Unauthorized, "the host refuses",
		},
		"a learned host lacks the server's name": {
			probeFacts{response: responseFacts{raw: misnamed, mayBeHost: true, needsName: true}},
			health.Certificate, cause.CertificateName, "without certificate-authority",
		},
		"a drained host":            {probeFacts{response: ofHost("/readyz", hosts.Drained)}, health.NotReady, cause.HostDrained, "drained"},
		"its liveness":              {probeFacts{response: ofHost("/livez", hosts.Drained)}, health.Pass, cause.None, ""},
		"that of a cut-off host":    {probeFacts{response: ofHost("/livez", hosts.CutOff)}, health.NotReady, cause.HostCutOff, ""},
		"a later release's problem": {probeFacts{response: ofHost("/readyz", "new")}, health.NotReady, cause.HostNotReady, "not ready"},

		"another cluster":          {probeFacts{response: of(passes), identity: foreign}, health.WrongCluster, cause.OtherCluster, ""},
		"it also fails the probe":  {probeFacts{response: of(unauthorized), identity: foreign}, health.WrongCluster, cause.OtherCluster, ""},
		"the UID request gets 401": {probeFacts{response: of(passes), identity: unverified}, health.Credential, cause.Unauthorized, ""},
		"a user's plugin fails":    {probeFacts{response: of(noPlugin), identity: ofAUser}, health.Unverified, cause.NoCredential, ""},
		"it is only slow":          {probeFacts{response: of(slowPlugin), identity: ofAUser}, health.Unverified, cause.Unverified, ""},
		"the primary has not responded": {
			probeFacts{response: of(passes), identity: identityFacts{err: verify.ErrAwaitingPrimary}}, health.Local, cause.AwaitsPrimary, "",
		},
	} {
		got := c.facts.verdict()
		if reason := got.Reason("/readyz"); got.Kind != c.kind || got.Diagnosis != c.cause || !strings.Contains(reason, c.text) {
			t.Errorf("%s: got %s, %q, %q; want %s, %q, %q", name, got.Kind, got.Diagnosis, reason, c.kind, c.cause, c.text)
		}
	}
}
