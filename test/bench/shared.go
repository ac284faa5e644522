package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func (e environment) auditFile(name string) string { return filepath.Join(e.dir, name+".jsonl") }

// audited is the section of a configuration with an audit log.
func (e environment) audited(name string) string {
	return fmt.Sprintf("audit: {file: %q}\n", e.auditFile(name))
}

// serve starts kuberelay serve with a shared listener for so many clients, and with further
// listeners and sections.
func (e environment) serve(ctx context.Context, clients int, listeners string, sections ...string) (*proxy, error) {
	dir, err := os.MkdirTemp(e.dir, "serve-")
	if err != nil {
		return nil, err
	}
	tokenFile := filepath.Join(dir, "broker.token")
	if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
		return nil, err
	}
	var b strings.Builder
	fmt.Fprintf(&b, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: bench, kubeconfig: {path: %q}, servers: [%s]}
credentials:
- {name: broker, tokenFile: %q}
policies:
- name: work
  rules:
  - {verbs: [get, list, watch, create, update], apiGroups: ["", apps], resources: [pods, pods/log, configmaps, deployments]}
  - {verbs: [get], nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*]}
listeners:
- {name: local, address: "127.0.0.1:0", mode: shared, cluster: bench, identify: [uid]}
%slog: {format: json}
%s`, e.kubeconfig, strings.Join(e.servers(e.origins), ", "), tokenFile, listeners, strings.Join(sections, ""))
	client := func(name, match string) {
		fmt.Fprintf(&b, `- name: %s
  match: [%s]
  grants: [{cluster: bench, credential: broker, impersonate: {user: %s, groups: [dev]}, policy: work}]
  limits: {requestsPerSecond: 0, burst: 0, maxInFlight: 0, maxWatches: 0}
`, name, match, name)
	}
	b.WriteString("clients:\n")
	client("bench", fmt.Sprintf("{uid: %d}, {tokenSHA256: '%x'}", os.Getuid(), sha256.Sum256([]byte(clientToken))))
	for i := range clients - 1 {
		client(fmt.Sprintf("client-%d", i), fmt.Sprintf("{uid: %d}", 100000+i))
	}
	for i := range e.tokenClients {
		client(fmt.Sprintf("token-%d", i), fmt.Sprintf("{tokenSHA256: '%x'}", sha256.Sum256([]byte(tokenOf(i)))))
	}
	file := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
		return nil, err
	}
	return startProxy(ctx, announceServe, "", e.serveCommand(ctx, file))
}
