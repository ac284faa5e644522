//go:build slow

package refusals

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// unseen are the refusals that neither kubectl nor Helm can get from the daemons of these tests, with the reason.
var unseen = map[string]string{
	"Form":                                   "they send no CONNECT, TRACE or *",
	"CrossSite":                              "only browsers get it",
	"CrossSite in shared_origin.go":          "only browsers get it",
	"Policy in shared_namespaces.go":         "they list only with GET",
	"Forbidden":                              "each use is a refusal of its own",
	"NoHost":                                 "they get it as they get NoUpstream, from which only its wording differs",
	"Method in endpoint.go":                  "only kuberelay's commands call it",
	"Grant in endpoint_grants.go":            "only kuberelay's commands call it",
	"Path in endpoint_token.go":              "only kuberelay credential calls it",
	"Method in endpoint_token.go":            "only kuberelay credential calls it",
	"Timeout in endpoint_hosts.go":           "only kuberelay proxy calls it",
	"Path in endpoint_hosts.go":              "only kuberelay proxy calls it",
	"hosts.DeniedCause in endpoint_hosts.go": "only kuberelay proxy calls it",
	"OtherCredential in optional_tls.go":     "only autostart's proxy has it, and test/lab/systemd/user shows kubectl's output",
}

var (
	// constructor finds the functions of package localreply that return a refusal.
	constructor = regexp.MustCompile(`(?m)^func ([A-Z]\w*)\(.*\) \(?Status\b`)
	// ownCause finds the refusals that other packages put together themselves.
	ownCause = regexp.MustCompile(`localreply\.Forbidden\(\s*"?([\w.]+)|\bCause(?::|\s=)\s+(?:"|localreply\.Cause)(\w+)|a\.Cause, [\w.]+ = [\w.]+, "(\w+)"`)
)

// refusalsInSource returns the name of each constructor of package localreply, and "CAUSE in FILE" for
// each refusal that is made without one.
func refusalsInSource(t *testing.T) map[string]bool {
	found := map[string]bool{}
	for _, root := range []string{"../../internal", "../../proxy", "../../daemon", "../../cli"} {
		check(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			switch text := string(source); {
			case filepath.Base(filepath.Dir(path)) == "localreply":
				for _, m := range constructor.FindAllStringSubmatch(text, -1) {
					found[m[1]] = true
				}
			case strings.Contains(text, `/proxy/localreply"`):
				for _, m := range ownCause.FindAllStringSubmatch(text, -1) {
					found[m[1]+m[2]+m[3]+" in "+d.Name()] = true
				}
			}
			return err
		}))
	}
	return found
}

func TestEveryRefusalHasARow(t *testing.T) {
	found, listed := refusalsInSource(t), map[string]bool{}
	for name := range unseen {
		listed[name] = true
	}
	for _, row := range table {
		listed[row.refusal] = true
	}
	for name := range found {
		if !listed[name] {
			t.Errorf("the refusal %q has no row: add one to the table, or say in unseen why kubectl cannot get it", name)
		}
	}
	for name := range listed {
		if !found[name] {
			t.Errorf("there is no refusal %q any more: rename or remove its row", name)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
