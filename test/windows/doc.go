// Package windows runs the Windows build of kuberelay under Wine, in front of fake API servers and
// a fake issuer. make suite NAME=windows runs the tests. They have the build tag wine, because they need what
// hack/windows.sh prepares: the program, named by KUBERELAY_WINDOWS_BINARY, and a WINEPREFIX.
// On Windows itself, all tests but those of wine_test.go run without a tag, and need only the program.
package windows
