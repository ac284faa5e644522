// Package filter decides which requests a single listener lets through.
//
// It implements kubectl proxy's request filter: four lists of regular expressions for the method,
// the decoded path and the requested host name. It keeps kubectl's order and quirks, because
// scripts and documentation depend on them. [CrossSite] is an additional check that kubectl proxy
// lacks. It distinguishes a browser's request on behalf of another site from a request by the user.
//
// Common patterns, including the defaults, are matched without running a regular expression. All
// other patterns go to package regexp unchanged.
//
// # Paths
//
// A redirect removes dot segments from a path, even percent-encoded ones. The filter also checks the path with
// encoded slashes decoded. Below a custom --api-prefix, %2F stays %2F. --reject-paths also applies to the part
// after the server URL's path, so exec and attach are still rejected.
package filter
