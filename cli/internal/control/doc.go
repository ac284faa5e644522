// Package control reaches a running kuberelay through its control socket, and words the responses that
// several commands print.
package control
