// Package forward takes an admitted request to an API server, and the response back to the
// client. The package does not know who the client is: a [Request] brings the rules that
// apply to it (rules.go).
//
// Begin with forward.go. Its loop sends the request to the upstream that the balancer
// chooses, and to another one where the outcome table (outcome.go) and the retry rules
// (retry.go) allow it. response.go and upgrade.go then pass the response on.
//
// A watch or a followed log may need that loop more than once, and long after its handler
// has returned. Package streaming drives it through a [Source].
package forward
