// Package tracing creates and sends OpenTelemetry spans if the standard OTEL_
// environment variables enable it, and does nothing otherwise.
//
// Spans are sent as OTLP over HTTP in protobuf. The OpenTelemetry project's own
// exporter for that links gRPC, whether it is used or not; this package uses
// the project's encoder, but sends the result itself.
//
// Requests never wait for the collector: spans queue up to a bound (2048, or
// OTEL_BSP_MAX_QUEUE_SIZE) and are dropped beyond it.
//
// Sources: the OpenTelemetry specification, "Environment Variable
// Specification" and "OTLP Exporter Configuration"; the OTLP specification 1.x,
// section OTLP/HTTP.
package tracing
