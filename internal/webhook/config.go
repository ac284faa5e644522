// Package webhook notifies another program, such as a chat service, of access requests. Delivery is
// asynchronous, so it never delays a decision.
//
// A notice is retried for up to an hour, honouring Retry-After. It is dropped immediately after a
// redirect or a 4xx response, unless the status is 408 or 429 or the response has a Retry-After.
package webhook

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Config configures notifications about access requests. To enable them, set either URL or
// URLFile.
type Config struct {
	// URLFile is the path to a file that contains the webhook's address, which must use https
	// unless it is on this machine. The file is read for each notification. It must be readable
	// only by its owner, because anyone with the address can post. A notification is a JSON POST
	// with a text field for Slack and Mattermost incoming webhooks, and other fields for programs.
	URLFile string `yaml:"urlFile"`

	// URL is the webhook's address. Use it instead of URLFile if the address is not secret.
	URL string `yaml:"url"`
}

// Enabled reports whether notices are sent.
func (c Config) Enabled() bool { return c != Config{} }

// Validate reports an invalid or insecure URL. It reads no file.
func (c Config) Validate() error {
	switch {
	case c.URL == "":
		return nil
	case c.URLFile != "":
		return message.FieldErrorf("url", "cannot be used with urlFile: remove one of them")
	}
	if err := check(c.URL); err != nil {
		return &message.FieldError{Field: "url", Err: err}
	}
	return nil
}

// Address returns the webhook's URL, reading it from URLFile if that is set. Errors never quote the URL.
func (c Config) Address() (string, error) {
	if c.URLFile == "" {
		return c.URL, nil
	}
	text, err := fileperm.ReadSecret(c.URLFile, bounded.Token)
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
	isHTTP := err == nil && (u.Scheme == "https" || u.Scheme == "http")
	switch { // no error quotes the URL: chats put a secret into its path
	case !isHTTP || u.Host == "":
		return errors.New("want https://HOST/PATH")
	case u.User != nil:
		return errors.New("must not have a user or password: let a local program add them")
	case u.Scheme == "http" && !loopback(u.Hostname()):
		return fmt.Errorf("http would send names and reasons to %s in clear text: use https", u.Hostname())
	}
	return nil
}

// Exposed reports whether URL may contain a secret: its host is not loopback, and it has a path or query.
func (c Config) Exposed() bool {
	u, err := url.Parse(c.URL)
	return err == nil && u.Host != "" && !loopback(u.Hostname()) && strings.Trim(u.RequestURI(), "/") != ""
}

func loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
