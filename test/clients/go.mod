// Other people's programs as clients of kuberelay. Run them with: make clients
module github.com/kuberelay/kuberelay/test/clients

go 1.26.0

require (
	github.com/kuberelay/kuberelay v0.0.0
	github.com/kuberelay/kuberelay/test/lab v0.0.0
	sigs.k8s.io/yaml v1.6.0
)

require (
	github.com/go-jose/go-jose/v4 v4.1.9 // indirect
	go.yaml.in/yaml/v2 v2.4.4 // indirect
	golang.org/x/sys v0.49.0 // indirect
)

replace (
	github.com/kuberelay/kuberelay => ../..
	github.com/kuberelay/kuberelay/test/lab => ../lab
)
