package config

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"k8s.io/client-go/rest"
)

// ParseServer parses the URL of an API server: https://HOST[:PORT], or http for
// a cluster that is itself reached over http. A path, query, fragment or user
// is refused. The result has scheme and host only. The error quotes the value
// without a possible password.
func ParseServer(value string) (*url.URL, error) {
	if _, port, err := net.SplitHostPort(value); err == nil && validPort(port) {
		return nil, serverError(value, "does not begin with https://")
	}
	u, err := url.Parse(value)
	if err != nil {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err // the wrapper's text repeats the value
		}
		return nil, serverError(value, err.Error())
	}
	switch {
	case u.Scheme != "https" && u.Scheme != "http":
		return nil, serverError(value, "does not begin with https://")
	case u.User != nil:
		return nil, serverError(value, "contains a user or password, which belong in the kubeconfig")
	case u.Hostname() == "":
		return nil, serverError(value, "has no host")
	case strings.ContainsFunc(u.Host, func(r rune) bool { return r > '~' }):
		return nil, serverError(value, "has a host name that is not ASCII")
	case u.Port() == "" && strings.HasSuffix(u.Host, ":"), u.Port() != "" && !validPort(u.Port()):
		return nil, serverError(value, "has a port that is not a number from 1 to 65535")
	case u.Path != "" && u.Path != "/", u.RawQuery != "", u.ForceQuery, u.Fragment != "":
		return nil, serverError(value, "has more than a host and port")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// kubeconfigServer returns the server of c, from a kubeconfig or --server,
// which may have a path. If it has no scheme, client-go's default applies:
// https with TLS options, otherwise http. If it cannot be parsed, the error is
// a *[url.Error], which the command line handles separately.
func kubeconfigServer(c *rest.Config) (*url.URL, error) {
	shown := withoutUser(c.Host)
	const what = "server %q of the kubeconfig or of --server: want https://HOST[:PORT]"
	_, err := url.Parse(c.Host)
	if parse, ok := errors.AsType[*url.Error](err); ok {
		return nil, &url.Error{Op: parse.Op, URL: shown, Err: fmt.Errorf("%w ("+what+")", parse.Err, shown)}
	}
	u, _, err := rest.DefaultServerUrlFor(c)
	isHTTP := err == nil && (u.Scheme == "https" || u.Scheme == "http")
	if !isHTTP || u.Hostname() == "" {
		return nil, fmt.Errorf(what, shown)
	}
	return u, nil
}

func serverError(value, problem string) error {
	return fmt.Errorf("%q: %s: want https://HOST[:PORT]", withoutUser(value), problem)
}

// withoutUser replaces a possible user and password. It works for URLs that
// cannot be parsed, too.
func withoutUser(value string) string {
	before, host, found := strings.CutLast(value, "@")
	if !found {
		return value
	}
	if scheme, _, found := strings.Cut(before, "://"); found {
		return scheme + "://...@" + host
	}
	return "...@" + host
}

func validPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}
