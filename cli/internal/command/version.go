package command

import (
	"runtime/debug"
)

// release is the version of a release build: hack/build.sh sets it with -X.
var release string

// Version returns the release, or else the module version that the Go toolchain recorded.
func Version() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "devel"
	}
	return info.Main.Version
}
