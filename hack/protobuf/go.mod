// What makes Go code of .proto files, in a module of its own so that the
// compiler stays out of the product's dependencies. Run it with: go generate
module github.com/kuberelay/kuberelay/hack/protobuf

go 1.27.0

require (
	github.com/bufbuild/protocompile v0.14.1
	google.golang.org/protobuf v1.36.12
)

require golang.org/x/sync v0.25.0 // indirect
