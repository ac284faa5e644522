package hosts

import (
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Path serves a [List] to any authenticated client, also below /clusters/NAME.
const Path = "/kuberelay/v1/hosts"

const (
	// Max bounds the hosts that a client accepts from one list, and also the total that it tracks.
	Max = 64
	// maxURL fits the longest DNS name with scheme and port.
	maxURL = 270
)

// List has the hosts of one installation, sorted by name.
type List struct {
	Hosts []Host `json:"hosts"`
}

// Host is one host of an installation.
type Host struct {
	Name string `json:"name"` // among its peers; "" without gossip
	URL  string `json:"url"`  // its listener's advertiseURL
}

// URLs returns the list's URLs as [Clean] does.
func (l List) URLs() []string {
	urls := make([]string, len(l.Hosts))
	for i, h := range l.Hosts {
		urls[i] = h.URL
	}
	return Clean(urls)
}

// Clean returns the valid URLs in the form of [ParseURL]: sorted, each once, at most [Max].
func Clean(urls []string) (valid []string) {
	for _, text := range urls {
		if u, err := ParseURL(text); err == nil {
			valid = append(valid, u.String())
		}
	}
	slices.Sort(valid)
	valid = slices.Compact(valid)
	return valid[:min(len(valid), Max)]
}

// ParseURL parses a host's URL, https://HOST[:PORT], and returns it in lower case and without
// a final slash. No error repeats the text, which may have a password.
func ParseURL(text string) (*url.URL, error) {
	const want = "want https://HOST[:PORT]"
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > maxURL:
		return nil, errors.New("is not a URL: " + want)
	case u.Scheme != "https":
		return nil, errors.New("does not begin with https://, and clients send credentials only over TLS: " + want)
	case u.User != nil:
		return nil, errors.New("has a user, which every client would be told: " + want)
	case u.Path != "" && u.Path != "/", u.RawQuery != "", u.ForceQuery, u.Fragment != "":
		return nil, errors.New("has a path, query or fragment, but clients add /clusters/NAME themselves: " + want)
	case !validHost(u):
		return nil, errors.New("has no host name or address that clients can connect to: " + want)
	}
	if port := u.Port(); port != "" || strings.HasSuffix(u.Host, ":") {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, errors.New("has no valid port: want a number from 1 to 65535")
		}
	}
	return &url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host)}, nil
}

// validHost also rejects characters that are unsafe in logs, terminals and metric labels.
func validHost(u *url.URL) bool {
	name := strings.ToLower(u.Hostname())
	allowed := "abcdefghijklmnopqrstuvwxyz0123456789-_."
	if strings.HasPrefix(u.Host, "[") {
		allowed = "abcdef0123456789:."
	}
	return name != "" && name != "0.0.0.0" && name != "::" && strings.Trim(name, allowed) == ""
}
