// The check of the Go API, in a module of its own so that its dependencies stay out of the
// product's. Run it with: make apidiff
module github.com/kuberelay/kuberelay/hack/apidiff

go 1.27.0

require (
	golang.org/x/exp v0.0.0-20261211212107-2c960c75c82f
	golang.org/x/tools v0.54.0
)

require (
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
)
