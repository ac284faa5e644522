package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kuberelay/kuberelay/auth/source"
)

// errNoSource is the error of a credential without a source.
var errNoSource = errors.New("the credential has no source: set one of " + strings.Join(sourceFields, ", "))

// sourceFields are the fields of [CredentialConfig] of which one is set.
var sourceFields = []string{"tokenFile", "clientCertificate", "exec", "kubeconfig", "serviceAccountToken", "caller"}

// ConfigError is a problem with a field of a [CredentialConfig].
type ConfigError struct {
	Field string // its path within the credential ("exec.command"); "": the credential as a whole
	Err   error
}

func (e *ConfigError) Error() string {
	if e.Field == "" {
		return e.Err.Error()
	}
	return e.Field + ": " + e.Err.Error()
}

func (e *ConfigError) Unwrap() error { return e.Err }

// Validate returns a [*ConfigError] for each problem of c, joined with [errors.Join]. It reads no
// file, and does not check that the files and names in c exist.
func (c CredentialConfig) Validate() error {
	var errs []error
	problem := func(field, format string, args ...any) {
		errs = append(errs, &ConfigError{Field: field, Err: fmt.Errorf(format, args...)})
	}
	if c.Name == "" {
		problem("name", "is missing")
	}
	set := slices.DeleteFunc(slices.Clone(sourceFields), func(field string) bool { return !c.has(field) })
	switch len(set) {
	case 0:
		errs = append(errs, &ConfigError{Err: errNoSource})
	case 1:
	default:
		problem(set[1], "a credential has only one source, and this has %s: define a credential for each",
			strings.Join(set, " and "))
	}
	if f := c.ClientCertificate; f != nil {
		require(problem, "clientCertificate.certFile", f.CertFile)
		require(problem, "clientCertificate.keyFile", f.KeyFile)
	}
	if e := c.Exec; e != nil {
		e.validate(problem)
	}
	if k := c.Kubeconfig; k != nil {
		require(problem, "kubeconfig.path", k.Path)
	}
	if a := c.ServiceAccountToken; a != nil {
		a.validate(problem)
	}
	return errors.Join(errs...)
}

// has reports whether a field of sourceFields is set.
func (c CredentialConfig) has(field string) bool {
	switch field {
	case "tokenFile":
		return c.TokenFile != ""
	case "clientCertificate":
		return c.ClientCertificate != nil
	case "exec":
		return c.Exec != nil
	case "kubeconfig":
		return c.Kubeconfig != nil
	case "caller":
		return c.Caller
	default:
		return c.ServiceAccountToken != nil
	}
}

// A report adds a problem with a field.
type report func(field, format string, args ...any)

func require(problem report, field, value string) {
	if value == "" {
		problem(field, "is missing")
	}
}

func (e *ExecConfig) validate(problem report) {
	require(problem, "exec.command", e.Command)
	for name := range e.Env {
		if name == "" || strings.ContainsAny(name, "=\x00") {
			problem("exec.env", "%q is not the name of a variable", name)
		}
		if strings.ContainsRune(e.Env[name], 0) {
			problem("exec.env", "the value of %q contains a NUL character", name)
		}
	}
	if slices.ContainsFunc(e.Args, func(a string) bool { return strings.ContainsRune(a, 0) }) {
		problem("exec.args", "an argument contains a NUL character")
	}
	if e.Timeout < 0 {
		problem("exec.timeout", "%s is negative: omit it for %s", e.Timeout, source.DaemonTimeout)
	}
}

func (a *ServiceAccountToken) validate(problem report) {
	require(problem, "serviceAccountToken.credential", a.Credential)
	require(problem, "serviceAccountToken.cluster", a.Cluster)
	// The names become parts of a path, which must not lead elsewhere.
	if wrong := validation.IsDNS1123Label(a.Namespace); len(wrong) > 0 {
		problem("serviceAccountToken.namespace", "%q is not a namespace: %s", a.Namespace, wrong[0])
	}
	if wrong := validation.IsDNS1123Subdomain(a.ServiceAccount); len(wrong) > 0 {
		problem("serviceAccountToken.serviceAccount", "%q is not a service account's name: %s", a.ServiceAccount, wrong[0])
	}
	if a.TTL != 0 && a.TTL < source.MinTokenTTL {
		problem("serviceAccountToken.ttl", "%s is less than %s, the shortest lifetime that an API server grants",
			a.TTL, source.MinTokenTTL)
	}
	if slices.Contains(a.Audiences, "") {
		problem("serviceAccountToken.audiences", "an audience is empty")
	}
}
