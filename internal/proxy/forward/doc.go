// Package forward sends an admitted request to an API server, and passes the response back to the
// client. The package does not know who the client is: each [Request] carries the rules that apply
// to it (rules.go).
//
// Start reading at forward.go. Its loop sends the request to the upstream that the balancer
// chooses (tries.go). It tries another upstream if the outcome table (outcome.go) and the retry rules
// (retry.go) allow that. response.go and upgrade.go then pass the response on.
//
// A watch or a followed log may need that loop more than once, and long after its handler has
// returned. Package resume runs the loop through a [Source].
package forward
