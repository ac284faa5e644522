package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// The prober only gathers facts. The functions in this file turn them into a result, and neither do I/O nor read
// other state. The result's Kind decides which server gets requests, and its Diagnosis what operators are told.

// responseFacts are known when a probe's request has ended. The cluster identity check needs their result.
type responseFacts struct {
	raw  health.Result // as the HTTP prober has returned it
	path string

	omitted   verify.CredentialResult // why the probe has omitted the credential; CredentialUntested if it has not
	mayBeHost bool                    // a host's report counts, because the member is current and not retained
	viaHosts  bool                    // the cluster's upstreams are kuberelay hosts
	needsName bool                    // it is an advertised host, and the kubeconfig has no CA

	onlyConnectingFails bool // see [onlyConnectingFails]
	kubeconfigChanged   bool // during the probe
	ipv6                bool // the member is an IPv6 address
}

// identityFacts are known when the cluster identity check that goes with a probe has ended.
type identityFacts struct {
	err error // why the member must not get requests; nil if it may

	throttled           bool // the UID request got 429, and no other member is verified
	outdated            bool // the kubeconfig has changed during the probe, or the omitted credential is in use again
	lacksOnlyCredential bool // see [verify.Record.LacksOnlyCredential]
	personal            bool // see [Options.Personal]
}

// probeFacts is all that a probe's verdict depends on.
type probeFacts struct {
	response responseFacts
	identity identityFacts

	state health.State // of the member, before this probe
	// pluginPaused is true in idle mode, if the credential comes from an exec plugin.
	pluginPaused bool
	// omitsNext is true if this was a regular probe with the credential, and the next one will omit it.
	omitsNext bool
}

// verdict returns the result of a probe.
func (f probeFacts) verdict() health.Result {
	r := f.identity.apply(f.response.result(), f.response.omitted)
	switch {
	case f.causedByIdle(r):
		return inconclusive(r, errIdle)
	case f.needsAnonymousProbe(r):
		r.Kind = health.Local
	}
	return r
}

// causedByIdle reports whether a result may only reflect that the exec plugin does not run in idle mode.
func (f probeFacts) causedByIdle(r health.Result) bool {
	if !f.pluginPaused {
		return false
	}
	switch r.Kind {
	case health.Credential:
		return true
	case health.Unverified:
		return r.CredentialErr != nil
	case health.Pass: // a server that refuses anonymous requests passes, whatever its health
		return r.CredentialErr != nil && (r.Code != http.StatusOK || f.state == health.Misconfigured)
	default:
		return false
	}
}

// needsAnonymousProbe reports whether a DOWN server responds again, but to a credential that does not work. It may
// still be starting, which only a probe without the credential can show.
func (f probeFacts) needsAnonymousProbe(r health.Result) bool {
	return f.omitsNext && f.state == health.Down && r.Code != 0 && r.Kind != health.WrongCluster
}

// result returns what the response alone shows.
func (f responseFacts) result() health.Result {
	r := f.authenticated()
	if f.mayBeHost {
		r = f.ofHost(r)
	}
	switch {
	case f.onlyConnectingFails:
		r.Kind = health.Local // this says nothing about the server
	case r.Kind == health.Credential && f.kubeconfigChanged: // the refused client certificate has been replaced
		return inconclusive(r, errKubeconfigChanged)
	case r.Kind == health.Local && f.ipv6 && neterr.Of(r.Err) == neterr.NoLocalAddress:
		return failure(r, health.Unreachable, cause.NoRoute, errors.New("this host has no IPv6 address"))
	}
	return r
}

// authenticated returns the raw result, adjusted if the probe has omitted the credential.
func (f responseFacts) authenticated() health.Result {
	r := f.raw
	if f.omitted == verify.CredentialUntested {
		return r
	}
	r.Anonymous = true
	turnedAway := r.Code < http.StatusInternalServerError && r.Code != http.StatusTooManyRequests
	if r.Kind == health.NotReady && turnedAway { // as by a gateway that redirects to its login
		r.Kind = health.Pass
		r.Diagnosis = cause.None
	}
	switch {
	case r.Kind != health.Pass:
	case f.omitted == verify.CredentialRefused:
		r.Diagnosis = cause.ProbedAnonymously
		r.Note = cause.ProbedAnonymously.Text()
	default:
		r.Note = r.Reason(f.path) + unavailableNote
	}
	return r
}

const unavailableNote = " (probed without a credential: none could be obtained)"

var errHostRefuses = errors.New("the host refuses the probe's credential")

// ofHost adjusts the result of an upstream that may be a kuberelay host. A host that reports a problem becomes
// DEGRADED, so that new requests go to other hosts. Only a host that is cut off also fails /livez. If another
// host passes, the cut-off host then becomes DOWN, and its streams move.
func (f responseFacts) ofHost(r health.Result) health.Result {
	switch {
	case r.Revoked:
		r.Err = errors.New(hosts.RevokedMessage)
	case f.viaHosts && r.Kind == health.Credential && r.Code != 0:
		refusal, hasReason := errors.AsType[hosts.RefusalError](r.Err)
		r.Err = errHostRefuses
		if hasReason {
			r.Err = fmt.Errorf("%w: %w", errHostRefuses, refusal)
		}
	case f.needsName && r.Kind == health.Certificate && errors.As(r.Err, new(x509.HostnameError)):
		r.Err = fmt.Errorf("without certificate-authority in the kubeconfig, "+
			"a learned host must also have the name of the kubeconfig's server: %w", r.Err)
	}
	if r.Host == nil {
		return r
	}
	if problem := r.Host.Problem; problem != "" && (f.path != "/livez" || problem == hosts.CutOff) {
		r.FailedChecks = []string{"host"}
		return failure(r, health.NotReady, problem.Cause(), errors.New(problem.Cause().Text()))
	}
	r.Kind = health.Pass
	r.Diagnosis = cause.None
	r.Err = nil
	if hosts.NoGrant(r.Host) {
		r.Note = verify.ErrNoGrant.Error()
	}
	return r
}

// apply turns a result into a failure if the member must not get requests.
func (f identityFacts) apply(r health.Result, omitted verify.CredentialResult) health.Result {
	if f.err == nil {
		return r
	}
	awaitsPrimary := errors.Is(f.err, verify.ErrAwaitingPrimary)
	if f.throttled && r.Kind == health.Pass && !awaitsPrimary {
		r.Code = http.StatusTooManyRequests // slows down the probes of all servers, which the failure would speed up
	}
	why := f.cause(r, omitted)
	switch {
	case errors.As(f.err, new(verify.ForeignError)):
		return failure(r, health.WrongCluster, why, f.err)
	case r.Kind != health.Pass:
		return r
	case awaitsPrimary, f.outdated:
		return failure(r, health.Local, why, f.err) // this says nothing about the address
	case !f.personal && f.lacksOnlyCredential:
		return failure(r, health.Credential, why, f.err) // it stays in the pool for passthrough listeners
	}
	return failure(r, health.Unverified, why, f.err)
}

// cause blames the credential if that is all that the identity check lacks.
func (f identityFacts) cause(r health.Result, omitted verify.CredentialResult) cause.Cause {
	why := verify.CauseOf(f.err)
	if why != cause.Unverified && why != cause.AwaitsPrimary {
		return why
	}
	stillFetching := errors.Is(r.CredentialErr, context.DeadlineExceeded)
	switch {
	case !f.lacksOnlyCredential, stillFetching:
		return why
	case r.CredentialErr != nil, omitted == verify.CredentialUnavailable:
		return cause.NoCredential
	}
	return cause.Unauthorized
}

func failure(r health.Result, kind health.ResultKind, why cause.Cause, err error) health.Result {
	r.Kind = kind
	r.Diagnosis = why
	r.Err = err
	return r
}

// inconclusive returns a result that changes no state.
func inconclusive(r health.Result, err error) health.Result {
	return failure(r, health.Local, cause.Unprobed, err)
}
