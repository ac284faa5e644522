// Package forward sends an admitted request to an API server, and passes the response back to the
// client. The package does not know who the client is: each [Request] carries the rules that apply
// to it (rules.go).
//
// Start reading at forward.go. Its loop sends the request to the upstream that the balancer
// chooses (tries.go). It tries another upstream if the outcome table (outcome.go) and the retry rules
// (retry.go) allow that. response.go and upgrade.go then pass the response on.
//
// Three rules for retries are not in the manual. A fault of one connection, or of this host, is
// first retried at the same upstream (tries.avoidUpstream). A request leaves silent upstreams that
// are not DOWN at most twice (maxMoves). A GET is retried if its response breaks off within the first
// 32 KiB of an object or a list (readahead.go).
//
// A watch or a followed log may need that loop more than once, and long after its handler has
// returned. Package resume runs the loop through a [Source].
package forward
