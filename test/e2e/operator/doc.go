// Package operator tests what an operator does as root on hosts whose daemon runs as another user:
// it follows the advice of kuberelay doctor and a rotation of the cluster's keys, and upgrades hosts of an
// earlier release. It needs root and some minutes, so it runs only with KUBERELAY_E2E_LONG: see
// make suite NAME=operator.
package operator
