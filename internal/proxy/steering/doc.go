// Package steering compares the errors of API servers, and decides which requests avoid a server.
package steering
