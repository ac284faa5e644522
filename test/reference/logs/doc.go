// Package logs holds kuberelay's followed logs against the kubelet's own log reader, over
// random log files, options and lost API servers. It is a module of its own, because that
// reader needs gRPC, and the program does not.
package logs
