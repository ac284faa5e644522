// The overlay of make suite NAME=macos, in a module of its own so that the overlay does not apply to it.
module github.com/kuberelay/kuberelay/hack/macos

go 1.27.0
