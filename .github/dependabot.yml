# Every Go module of the repository (test/architecture compares the list), and the
# actions of the workflows.
version: 2

updates:
- package-ecosystem: gomod
  directories:
  - /
  - /hack
  - /hack/package
  - /test/e2e
  - /test/lab
  - /test/lab/components
  - /test/lab/kwok
  - /test/reference
  schedule: {interval: weekly}
  # Kubernetes' modules only work in one version.
  groups:
    kubernetes: {patterns: ["k8s.io/*"]}
    opentelemetry: {patterns: ["go.opentelemetry.io/*"]}
    tools: {patterns: ["*"], exclude-patterns: ["k8s.io/*", "go.opentelemetry.io/*"], update-types: [minor, patch]}

- package-ecosystem: github-actions
  directory: /
  schedule: {interval: weekly}
  groups:
    actions: {patterns: ["*"]}
