// A real control plane for demos and end-to-end tests. The programs that it
// runs come from the tool modules in components and kwok, so that their
// dependencies stay out of this module, as this one's stay out of the product.
// The suites clients, docs, parity and systemd are in this module too.
module github.com/kuberelay/kuberelay/test/lab

go 1.27.0

require (
	github.com/kuberelay/kuberelay v0.0.0
	golang.org/x/sys v0.51.0
	sigs.k8s.io/yaml v1.6.0
)

require (
	github.com/go-jose/go-jose/v4 v4.1.9 // indirect
	go.yaml.in/yaml/v2 v2.4.5 // indirect
)

replace github.com/kuberelay/kuberelay => ../..
