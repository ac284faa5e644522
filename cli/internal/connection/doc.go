// Package connection has kubectl's connection flags. It loads the kubeconfig with them, explains why one cannot be
// used, and reaches a team's endpoint with it.
package connection
