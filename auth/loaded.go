package auth

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
)

// loaded is a credential as it was last read, with its endpoint if it is a [Kubeconfig]'s.
type loaded struct {
	files       []string        // the files that were read, besides keeperOptions.files
	endpoint    *Endpoint       // without a plugin's certificate
	connection  source.Identity // a digest of everything that connections depend on
	certificate *tls.Certificate
	source      *sourceState
	as          *header.As
}

// sourceState is a source with its latest credential and the state of its fetches.
type sourceState struct {
	*source.Source
	unusable error // why nothing can be fetched until the files change

	// Guarded by keeper.mu.
	credential   *source.Credential // nil: not fetched yet
	call         *call              // a fetch in progress
	failures     int                // consecutive failed fetches
	failingSince time.Time          // when the first of those failures happened
	retryAt      time.Time          // the earliest time for the next fetch
	err          error              // of the last fetch
	pause        unattendedPause
	login        savedLogin // written under keeper.reloading too
}

// loadKubeconfig reads and checks everything again, so that the result can be used as a
// whole or not at all. It contacts nobody and runs no plugin.
func loadKubeconfig(o *KubeconfigOptions) (*loaded, error) {
	config, err := o.Load()
	if err != nil {
		return nil, err
	}
	c := rest.CopyConfig(config)
	l := &loaded{files: source.Files(c)}
	if c.CAData, err = source.ReadPEM("certificate authority", c.CAData, c.CAFile); err != nil {
		return nil, err
	}
	c.CAFile = ""
	if l.certificate, err = source.ReadCertificate(c); err != nil {
		return nil, err
	}
	if l.endpoint, err = newEndpoint(c, l.certificate, o.UserAgent); err != nil {
		return nil, err
	}
	server, err := serverURL(c)
	if err != nil {
		return nil, err
	}
	newSource := source.Interactive
	if o.Trusted {
		newSource = source.Trusted
	}
	s, err := newSource(c, server, l.certificate)
	if err != nil {
		return nil, err
	}
	l.source = &sourceState{Source: s, credential: s.Fixed}
	if s.Fetch != nil && o.SavedLogin != nil {
		l.source.login = readLogin(o.SavedLogin(c))
	}
	if l.as, err = source.Impersonated(c); err != nil {
		return nil, err
	}
	l.endpoint.Origin, l.connection, err = l.identify(c)
	return l, err
}

// identify returns [Endpoint.Origin], and an identity that covers everything that a
// connection depends on.
func (l *loaded) identify(c *rest.Config) (origin string, connection source.Identity, err error) {
	via, err := l.endpoint.Proxy(&http.Request{URL: l.endpoint.URL})
	if err != nil {
		return "", connection, fmt.Errorf("egress proxy of the kubeconfig or environment: %w", err)
	}
	proxy := ""
	if via != nil {
		proxy = via.String()
	}
	server := source.Identify(l.endpoint.URL.String(), string(c.CAData), c.ServerName, strconv.FormatBool(c.Insecure), proxy)
	return string(server[:]), source.Identify(string(server[:]), strings.Join(c.NextProtos, ","), l.endpoint.UserAgent,
		source.CertificateDER(l.certificate), strconv.FormatBool(c.DisableCompression)), nil
}

// with returns a copy of e that has the given generation. If certificate is not nil, the copy
// presents it.
func (e *Endpoint) with(generation uint64, certificate *tls.Certificate) *Endpoint {
	next := *e
	next.Generation = generation
	if e.TLS != nil && certificate != nil {
		next.TLS = e.TLS.Clone()
		next.TLS.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return certificate, nil
		}
	}
	return &next
}
