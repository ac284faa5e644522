// kuberelay proxy beside kubectl proxy, on bad networks made of real programs.
module github.com/kuberelay/kuberelay/test/parity

go 1.26.0

require (
	github.com/kuberelay/kuberelay/test/lab v0.0.0
	golang.org/x/sys v0.49.0
)

require github.com/kuberelay/kuberelay v0.0.0 // indirect

replace (
	github.com/kuberelay/kuberelay => ../..
	github.com/kuberelay/kuberelay/test/lab => ../lab
)
