// Package webhook notifies another program, such as a chat, of requests for grants.
// No decision waits for a notice.
//
// A notice is retried for up to an hour, as Retry-After asks. It is given up at once after a redirect
// or a 4xx response, unless the status is 408 or 429 or the response has a Retry-After.
package webhook

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Config is where notices go. At most one of URL and URLFile is set; with neither, it is off.
type Config struct {
	// URLFile holds the webhook's address: https, or http on this machine. Each notice rereads
	// the file, and is a POST of a JSON object, whose text is a sentence for Slack's and
	// Mattermost's incoming webhooks; other fields are for programs. Only the owner may read
	// the file, since anyone with the address can post.
	URLFile string `yaml:"urlFile"`

	// URL is the address itself, instead of URLFile, if it is not secret.
	URL string `yaml:"url"`
}

// maxURL bounds the file with the URL.
const maxURL = 4 << 10

// Enabled reports whether notices are sent.
func (c Config) Enabled() bool { return c != Config{} }

// Validate reports a URL to which nothing can or should be sent. It reads no file.
func (c Config) Validate() error {
	switch {
	case c.URL == "":
		return nil
	case c.URLFile != "":
		return errors.New("url: cannot be used with urlFile: remove one of them")
	}
	if err := check(c.URL); err != nil {
		return fmt.Errorf("url: %w", err)
	}
	return nil
}

// Address returns the URL, from the file if it is there. No error quotes it.
func (c Config) Address() (string, error) {
	if c.URLFile == "" {
		return c.URL, nil
	}
	text, err := fileperm.ReadSecret(c.URLFile, maxURL)
	if err != nil {
		return "", err
	}
	address := textfile.Value(text)
	if err := check(address); err != nil {
		return "", fmt.Errorf("%s: %w", c.URLFile, err)
	}
	return address, nil
}

func check(address string) error {
	u, err := url.Parse(address)
	switch { // no error quotes the URL: chats put a secret into its path
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return errors.New("want https://HOST/PATH")
	case u.User != nil:
		return errors.New("must not have a user or password: let a local program add them")
	case u.Scheme == "http" && !loopback(u.Hostname()):
		return fmt.Errorf("http would send names and reasons to %s in clear text: use https", u.Hostname())
	}
	return nil
}

// Exposed reports whether URL may have a secret: on another machine, anything after the host.
func (c Config) Exposed() bool {
	u, err := url.Parse(c.URL)
	return err == nil && u.Host != "" && !loopback(u.Hostname()) && strings.Trim(u.RequestURI(), "/") != ""
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
