// Package frame knows where the messages in a stream end: the events of a
// watch, the lines of a log, and the frames of a WebSocket. A stream that
// kuberelay ends must end between two of them, or its client's decoder fails.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package frame
