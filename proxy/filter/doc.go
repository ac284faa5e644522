// Package filter decides which requests a single listener lets through.
//
// It implements kubectl proxy's request filter: four lists of regular expressions for the method,
// the decoded path and the requested host name. It keeps kubectl's order and quirks, because
// scripts and documentation depend on them. [CrossSite] is an additional check that kubectl proxy
// lacks. It distinguishes a browser's request on behalf of another site from a request by the user.
//
// Common patterns, including the defaults, are matched without running a regular expression. All
// other patterns go to package regexp unchanged.
package filter
