// Package operator tests what an operator does as root on hosts whose daemon runs as another user:
// it follows the advice of kuberelay doctor and a rotation of the cluster's keys, and upgrades hosts of an
// earlier release. It needs root. make suite NAME=releases runs only the upgrade from the last release, and
// make suite NAME=operator runs all tests.
package operator
