// Package setupcmd has the commands that set up a team's endpoint: init, users, clusters, hosts, join, serve,
// check, kubeconfig, rbac and token. It also has renew and gossip-key, which write the same files.
package setupcmd
