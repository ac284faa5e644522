package connection

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// nextHostAfter is how long to wait for a host before also trying the next one.
const nextHostAfter = time.Second

// EndpointClient calls one of kuberelay's own endpoints. It connects to the server of a kubeconfig's
// context, or to another known host of the same installation.
type EndpointClient struct {
	path  string
	hosts []endpointHost // the one that responded last comes first
}

type endpointHost struct {
	http *http.Client
	url  string // without a final slash
}

// noResponseError says that a host has not responded.
type noResponseError struct{ error }

func (e noResponseError) Unwrap() error { return e.error }

// hostRemovedError is the response of a host that an operator has removed. It has processed nothing.
type hostRemovedError struct{ error }

// EndpointClient returns a client for the endpoint at path on the server of the kubeconfig's context.
func (c *Flags) EndpointClient(path string) (*EndpointClient, error) {
	loaded, err := c.Load()
	if err != nil {
		return nil, err
	}
	loaded.Impersonate = rest.ImpersonationConfig{} // access requests are made under the user's own identity
	loaded.Timeout = requestTimeout
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: func() (*rest.Config, error) {
		return rest.CopyConfig(loaded), nil
	}})
	if err != nil {
		return nil, err
	}
	defer k.Close()
	seeds, _ := c.Hosts() // optional; kuberelay doctor reports the error
	f := &EndpointClient{path: path}
	for _, h := range cluster.KnownHosts(k.Endpoint(), seeds, CacheDirectory()) {
		at := rest.CopyConfig(loaded)
		if at.ServerName != h.ServerName {
			at.ServerName = h.ServerName
			at.Proxy = http.ProxyURL(nil) // client-go would expect that name of an https proxy too
			at.Dial = httpclient.EgressDial(h.URL, k.Endpoint().Proxy, nil, k.Endpoint().TLS)
		}
		client, err := kubeconfigfile.HTTPClient(at)
		if err != nil {
			return nil, err
		}
		f.hosts = append(f.hosts, endpointHost{client, strings.TrimRight(h.URL.String(), "/")})
	}
	return f, nil
}

// Do sends a request to a host that responds, and decodes the response. Only a GET is repeated: a
// request that changes something may have been processed, unless its host was removed.
func (f *EndpointClient) Do(ctx context.Context, method string, request, into any) (err error) {
	for range f.hosts {
		if err = f.choose(ctx); err != nil {
			return err
		}
		err = f.hosts[0].send(ctx, method, f.path, request, into)
		if errors.As(err, new(hostRemovedError)) { // it would be chosen again, because it still lists the hosts
			if len(f.hosts) == 1 {
				break
			}
			f.hosts = f.hosts[1:]
			continue
		}
		if method != http.MethodGet || !errors.As(err, new(noResponseError)) {
			break
		}
	}
	return err
}

var hostChoiceGuard = guard.At("choice of a host")

// choose puts the first host that responds to the front of the list. It asks the next host when one
// fails or is slow. A refusal counts as a response, so that a revoked client does not try other hosts.
func (f *EndpointClient) choose(ctx context.Context) error {
	if len(f.hosts) == 1 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		index int
		err   error
	}
	results := make(chan result, len(f.hosts))
	var failures []error
	for asked := 0; len(failures) < len(f.hosts); {
		var next <-chan time.Time
		if asked < len(f.hosts) {
			h := f.hosts[asked]
			r := result{asked, noResponseError{guard.ErrPanicked}}
			hostChoiceGuard.Go(func() {
				r.err = h.send(ctx, http.MethodGet, hosts.Path, nil, new(hosts.List))
			}, func() { results <- r })
			asked++
			next = time.After(nextHostAfter)
		}
		select {
		case <-next:
		case r := <-results:
			if !errors.As(r.err, new(noResponseError)) {
				f.hosts[0], f.hosts[r.index] = f.hosts[r.index], f.hosts[0]
				return nil
			}
			failures = append(failures, r.err)
		}
	}
	return errors.Join(failures...)
}

// send sends a request to the host, and decodes the response.
func (h endpointHost) send(ctx context.Context, method, path string, request, into any) error {
	var body io.Reader
	if request != nil {
		encoded, err := json.Marshal(request)
		if err != nil {
			return err
		}
		body = bytes.NewReader(encoded)
	}
	r, err := http.NewRequestWithContext(ctx, method, h.url+path, body)
	if err != nil {
		return err
	}
	r.Header.Set("Accept", "application/json")
	response, err := h.http.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if err != nil {
		return noResponseError{fmt.Errorf("%s: %w", r.URL.Host, err)}
	}
	defer response.Body.Close()
	read, err := io.ReadAll(io.LimitReader(response.Body, maxGrantResponse))
	if err != nil {
		return noResponseError{fmt.Errorf("%s: %w", r.URL.Host, err)}
	}
	if response.StatusCode == http.StatusOK && json.Unmarshal(read, into) == nil {
		return nil
	}
	var status metav1.Status
	if json.Unmarshal(read, &status) != nil || status.Details == nil || response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s does not respond like a shared listener of kuberelay (HTTP status %d): choose its context with --context",
			r.URL.Host, response.StatusCode)
	}
	// Only kuberelay repeats a Status's message as its single cause.
	causes := status.Details.Causes
	text := message.OneLine(status.Message)
	switch {
	case len(causes) != 1 || causes[0].Message != status.Message:
		return errors.New(text)
	case causes[0].Type == localreply.CauseHostRemoved:
		return hostRemovedError{fmt.Errorf("%s: %s", r.URL.Host, text)}
	}
	return RefusedError(text)
}

// RefusedError is the message of a refusal that is known to be kuberelay's.
type RefusedError string

func (e RefusedError) Error() string { return string(e) }

const (
	// requestTimeout bounds one request, whose decision may be queued behind another.
	requestTimeout = 30 * time.Second
	// maxGrantResponse bounds the size of a response.
	maxGrantResponse = 1 << 20
)

// Grants returns the access requests and grants that the listener shows to this client.
func (f *EndpointClient) Grants(ctx context.Context) ([]accesscontrol.GrantState, error) {
	var list accesscontrol.GrantList
	err := f.Do(ctx, http.MethodGet, nil, &list)
	return list.Grants, err
}
