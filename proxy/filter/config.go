package filter

import "strings"

// The defaults of kubectl proxy's flags, as the comma-separated lists that its
// command line takes. [SplitList] turns them into a Config's lists.
const (
	DefaultAcceptHosts   = `^localhost$,^127\.0\.0\.1$,^\[::1\]$`
	DefaultAcceptPaths   = `^.*`
	DefaultRejectPaths   = `^/api/.*/pods/.*/exec,^/api/.*/pods/.*/attach`
	DefaultRejectMethods = `^$`
)

// The warnings, in kubectl's words, for a filter that protects less than the default. See
// [Config.Relaxed] and [Config.Disabled].
const (
	RelaxedWarning  = "Request filter has been relaxed, your proxy may be vulnerable to attacks, please be cautious"
	DisabledWarning = "Request filter disabled, your proxy is vulnerable to XSRF attacks, please be cautious"
)

// Config is one listener's filter. Each list holds regular expressions in Go's RE2 syntax,
// case-sensitive, and matching anywhere unless anchored. An empty list matches nothing.
// The defaults are kubectl proxy's.
type Config struct {
	// AcceptHosts are tried on the requested host, without its port. Other hosts are refused;
	// an empty list refuses everything. This stops DNS rebinding; the client's address is not
	// checked.
	AcceptHosts []string `yaml:"acceptHosts"`
	// AcceptPaths are tried on the decoded path, without API prefix and query. An empty list
	// refuses everything.
	AcceptPaths []string `yaml:"acceptPaths"`
	// RejectPaths are tried like AcceptPaths and win over them. An empty list makes exec and
	// attach reachable.
	RejectPaths []string `yaml:"rejectPaths"`
	// RejectMethods are tried on the request's method. An empty list refuses
	// nothing.
	RejectMethods []string `yaml:"rejectMethods"`
	// Disabled lets every request through, without compiling the lists. Not for a listener
	// that a browser can reach.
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
