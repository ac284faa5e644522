package source

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/pkg/apis/clientauthentication"
	"k8s.io/client-go/pkg/apis/clientauthentication/install"
	clientauthenticationv1 "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	clientauthenticationv1beta1 "k8s.io/client-go/pkg/apis/clientauthentication/v1beta1"
	"k8s.io/client-go/rest"
)

// execCodecs encode and decode client.authentication.k8s.io ExecCredentials.
var execCodecs = sync.OnceValue(func() serializer.CodecFactory {
	scheme := runtime.NewScheme()
	install.Install(scheme)
	return serializer.NewCodecFactory(scheme)
})

// execGroup returns the API version that a kubeconfig wants its plugin to use.
func execGroup(apiVersion string) (schema.GroupVersion, error) {
	supported := []schema.GroupVersion{
		clientauthenticationv1.SchemeGroupVersion, clientauthenticationv1beta1.SchemeGroupVersion,
	}
	for _, gv := range supported {
		if apiVersion == gv.String() {
			return gv, nil
		}
	}
	return schema.GroupVersion{}, fmt.Errorf("exec plugin: invalid apiVersion %q", apiVersion)
}

// execInfo returns the values of KUBERNETES_EXEC_INFO, by whether the run is interactive.
func execInfo(c *rest.Config, group schema.GroupVersion) (map[bool]string, error) {
	var cluster *clientauthentication.Cluster
	if c.ExecProvider.ProvideClusterInfo {
		var err error
		if cluster, err = rest.ConfigToExecCluster(c); err != nil {
			return nil, err
		}
	}
	info := make(map[bool]string, 2)
	for _, interactive := range []bool{false, true} {
		data, err := runtime.Encode(execCodecs().LegacyCodec(group), &clientauthentication.ExecCredential{
			Spec: clientauthentication.ExecCredentialSpec{Interactive: interactive, Cluster: cluster},
		})
		if err != nil {
			return nil, fmt.Errorf("encoding KUBERNETES_EXEC_INFO: %w", err)
		}
		info[interactive] = string(data)
	}
	return info, nil
}

// decode reads a plugin's output. Its errors do not quote the output, which
// consists of secrets.
func (p *execPlugin) decode(stdout []byte) (*clientauthentication.ExecCredentialStatus, error) {
	group := p.group
	response := &clientauthentication.ExecCredential{}
	_, kind, err := execCodecs().UniversalDecoder(group).Decode(stdout, nil, response)
	if err != nil || kind.Version == runtime.APIVersionInternal { // the output names no version
		return nil, fmt.Errorf("the output (%d bytes) is not an ExecCredential of %s", len(stdout), group)
	}
	if kind.GroupVersion() != group && !p.anyVersion {
		return nil, fmt.Errorf("the plugin is configured to use API version %s, and returned version %s",
			group, kind.GroupVersion())
	}
	if response.Status == nil {
		return nil, errors.New("the plugin didn't return a status field")
	}
	return response.Status, nil
}

// execCredential checks what a plugin has returned at the time now. If lenient is true, it accepts
// a credential that has expired by this machine's clock, and leaves the decision to the API server,
// as client-go does.
func execCredential(s *clientauthentication.ExecCredentialStatus, now time.Time, lenient bool) (*Credential, error) {
	hasCertificate := s.ClientCertificateData != ""
	switch {
	case hasCertificate != (s.ClientKeyData != ""):
		return nil, errors.New("the plugin returned only certificate or key, not both")
	case s.Token == "" && !hasCertificate:
		return nil, errors.New("the plugin didn't return a token or cert/key pair")
	}
	c := &Credential{}
	if s.Token != "" {
		bearer, err := bearerCredential(s.Token)
		if err != nil {
			return nil, err
		}
		c = bearer
	}
	hint := c.Validity.Expiry // the token's own exp claim
	if hasCertificate {
		pair, err := keyPair([]byte(s.ClientCertificateData), []byte(s.ClientKeyData))
		if err != nil {
			return nil, err
		}
		c.Certificate = pair
		expiry := CertificateExpiry(pair)
		if !expiry.After(now) && !lenient {
			return nil, expired("certificate", expiry)
		}
		hint = Earliest(hint, expiry)
	}
	c.Validity = Validity{}
	switch {
	case !s.ExpirationTimestamp.IsZero(): // Some plugins print the year 1 for "never".
		expiry := s.ExpirationTimestamp.Time
		if !expiry.After(now) && !lenient {
			return nil, expired("credential", expiry)
		}
		c.Validity = ValidFor(now, expiry)
		if lenient {
			c.Validity = c.Validity.atLeastBriefly(now)
		}
	case hint.After(now):
		// The plugin has stated no expiry, but the credential itself has one. Renew it in time, but
		// keep using it afterwards, because the issuer's clock may differ from this one.
		c.Validity = ValidFor(now, hint)
		c.Validity.Until = time.Time{}
	}
	return c, nil
}

func expired(what string, at time.Time) error {
	return fmt.Errorf("the returned %s expired at %s: check this machine's clock", what, at.UTC().Format(time.RFC3339))
}
