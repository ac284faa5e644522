// Package proxy is the data path: a [Handler] serves the requests of one listener. It is part
// of kuberelay's implementation; to embed kuberelay, use package daemon.
//
// A request passes through three parts, which are packages in internal/proxy:
//
//   - admission finds out who the client is and whether it may make the request, and serves
//     kuberelay's own endpoints. Its result is the admitted request.
//   - forward takes that request to an API server, to another one if need be, and the
//     response back.
//   - resume does the same for watches and followed logs, which outlive their API server.
//
// This package connects the three, and records what becomes of each request: for metrics and
// the access log through a [Recorder], and as spans through [Tracing].
package proxy
