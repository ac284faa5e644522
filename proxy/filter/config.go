package filter

import "strings"

// The defaults of kubectl proxy's flags, as the comma-separated lists that its
// command line takes. [SplitList] turns them into a Config's lists.
const (
	DefaultAcceptHosts   = `^localhost$,^127\.0\.0\.1$,^\[::1\]$`
	DefaultAcceptPaths   = `^.*`
	DefaultRejectPaths   = `^/api/.*/pods/.*/exec,^/api/.*/pods/.*/attach,^/api/.*/nodes/.*/proxy/run`
	DefaultRejectMethods = `^$`
)

// The warnings, in kubectl's words, for a filter that protects less than the default. See
// [Config.Relaxed] and [Config.Disabled].
const (
	RelaxedWarning  = "Request filter has been relaxed, your proxy may be vulnerable to attacks, please be cautious"
	DisabledWarning = "Request filter disabled, your proxy is vulnerable to XSRF attacks, please be cautious"
)

// Config filters the requests to a single listener, with the same defaults as kubectl proxy.
// Each list contains regular expressions in Go's RE2 syntax. They are case-sensitive, and match
// anywhere unless anchored. An empty list matches nothing.
type Config struct {
	// AcceptHosts are the Host headers to accept, matched without the port. An empty list rejects
	// every request. This prevents DNS rebinding, but does not check the client's address.
	AcceptHosts []string `yaml:"acceptHosts"`
	// AcceptPaths are the paths to accept, matched after decoding and without the API prefix and
	// query. An empty list rejects every request.
	AcceptPaths []string `yaml:"acceptPaths"`
	// RejectPaths are the paths to reject, even if they match AcceptPaths. Use an empty list to
	// allow exec and attach.
	RejectPaths []string `yaml:"rejectPaths"`
	// RejectMethods are the HTTP methods to reject. An empty list rejects none.
	RejectMethods []string `yaml:"rejectMethods"`
	// Disabled turns the filter off and ignores the lists. Do not use it on a listener that a
	// browser can reach.
	Disabled bool `yaml:"disabled"`
}

// DefaultConfig returns the filter of a kubectl proxy that was given no flags.
func DefaultConfig() Config {
	return Config{
		AcceptHosts:   SplitList(DefaultAcceptHosts),
		AcceptPaths:   SplitList(DefaultAcceptPaths),
		RejectPaths:   SplitList(DefaultRejectPaths),
		RejectMethods: SplitList(DefaultRejectMethods),
	}
}

// Relaxed reports whether c is enabled but lacks a reject list that kubectl's default has. The
// operator should then be shown [RelaxedWarning] (kubernetes#139081).
func (c Config) Relaxed() bool {
	return !c.Disabled && (len(c.RejectPaths) == 0 || len(c.RejectMethods) == 0)
}

// SplitList splits a list as it stands on kubectl proxy's command line: at
// every comma, even one inside a pattern such as a{1,2}, without trimming.
// The empty string is the empty list, not a list of one empty pattern.
func SplitList(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}
