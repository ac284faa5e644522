// Tests that run the commands of the documents on a real control plane.
module github.com/kuberelay/kuberelay/test/docs

go 1.26.0

require (
	github.com/kuberelay/kuberelay v0.0.0
	github.com/kuberelay/kuberelay/test/lab v0.0.0
)

require (
	github.com/go-jose/go-jose/v4 v4.1.9 // indirect
	golang.org/x/sys v0.49.0 // indirect
)

replace github.com/kuberelay/kuberelay/test/lab => ../lab

replace github.com/kuberelay/kuberelay => ../..
