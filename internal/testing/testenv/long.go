package testenv

import "os"

// Long reports whether the tests run in their long form, which KUBERELAY_LONG=1 chooses. Without it,
// go test runs the short form, so the main module's tests do not use [testing.Short].
func Long() bool { return os.Getenv("KUBERELAY_LONG") == "1" }

// Size returns a test's number of seeds or steps for the form in which it runs. Call it in the
// test: go test caches results without regard to variables that were read before.
func Size(short, long int) int {
	if Long() {
		return long
	}
	return short
}
