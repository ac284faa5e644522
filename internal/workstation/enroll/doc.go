// Package enroll implements kuberelay login URL: it asks a host where people log in and which clusters a
// person may use, and adds contexts for them to the person's kubeconfig.
//
// The host is not trusted with more than the person's token. It supplies only data, which is
// checked, and every context leads to the host name that the person gave.
package enroll
