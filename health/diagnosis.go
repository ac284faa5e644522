package health

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// explanation says why a target is in its state. It has no effect on which target gets requests.
type explanation struct {
	diagnosis cause.Cause
	text      string
}

// followedBy returns the explanation with more text.
func (e explanation) followedBy(text string) explanation {
	e.text += text
	return e
}

// kindDiagnoses are the diagnoses of samples of which only the kind is known.
var kindDiagnoses = [resultKinds]cause.Cause{
	Unprobed:       cause.Unprobed,
	NotReady:       cause.NotReady,
	ShuttingDown:   cause.ShuttingDown,
	Refused:        cause.ClosedPort,
	Unreachable:    cause.NoRoute,
	Unresolved:     cause.Unresolved,
	Timeout:        cause.Timeout,
	ConnectTimeout: cause.ConnectTimeout,
	Reset:          cause.Reset,
	Certificate:    cause.CertificateCA,
	Credential:     cause.Unauthorized,
	Protocol:       cause.Protocol,
	Local:          cause.LocalFailure,
	WrongCluster:   cause.OtherCluster,
	Unverified:     cause.Unverified,
}

// diagnoseError returns the diagnosis of a sample that has failed with an error.
func diagnoseError(kind ResultKind, err error) cause.Cause {
	if kind == Pass || kind == Local { // no connection has failed
		return kindDiagnoses[kind]
	}
	return cause.OfError(err)
}

// diagnoseResponse returns the diagnosis of a probe that got a response.
func diagnoseResponse(r Result, t Target) cause.Cause {
	fails := func(prefix string) bool {
		return slices.ContainsFunc(r.FailedChecks, func(name string) bool { return strings.HasPrefix(name, prefix) })
	}
	switch {
	case r.Revoked:
		return cause.Revoked
	case r.Host != nil:
		return r.Host.Problem.Cause()
	case r.Kind != NotReady:
		return kindDiagnoses[r.Kind]
	case r.Code == http.StatusBadRequest && t.URL.Scheme == "http":
		return cause.ExpectsTLS
	case fails("shutdown"):
		return cause.ShuttingDown
	case fails("etcd"):
		return cause.Etcd
	case fails("kms-provider"):
		return cause.KMS
	}
	return cause.NotReady
}
