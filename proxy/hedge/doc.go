// Package hedge decides when a read has waited long enough for one API server to be sent to a
// second one. [Config] has the operator's settings, and [Delay] learns the usual latency from the
// responses.
//
// Source: J. Dean and L. A. Barroso, The Tail at Scale, CACM 56 (2), 2013; gRFC A6.
package hedge
