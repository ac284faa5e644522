package architecture

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layerRow finds the cells of a row in the table of layers: its number, its name and its folders.
var layerRow = regexp.MustCompile("(?m)^\\| (\\d) \\| ([^|]+) \\| (`[^|]+) \\|$")

// separate is the layer whose folders do not import each other.
const separate = "core parts"

// place is where the map has a package.
type place struct {
	folder, layer string
	height        int
}

// layers has the places by folder.
type layers map[string]place

func readLayers(t *testing.T) layers {
	t.Helper()
	all := layers{}
	for _, row := range layerRow.FindAllStringSubmatch(readPage(t, mapPage), -1) {
		for _, folder := range codeSpans(row[3]) {
			if _, twice := all[folder]; twice || !exists(folder) {
				t.Errorf("the layers in %s have %s twice, or it does not exist", mapPage, folder)
			}
			all[folder] = place{folder, row[2], int(row[1][0] - '0')}
		}
	}
	return all
}

// of returns the place of the innermost folder that has the package.
func (l layers) of(pkg string) (place, bool) {
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if p, found := l[pkg]; found {
			return p, true
		}
	}
	return place{}, false
}

// forbid returns why a package must not import another, or "".
func (l layers) forbid(pkg, imported string) string {
	from, known := l.of(pkg)
	to, _ := l.of(imported)
	switch {
	case !known:
		return "it is in no layer"
	case to.height > from.height:
		return fmt.Sprintf("the layer %q is above %q", to.layer, from.layer)
	case from.layer == separate && to.layer == separate && from.folder != to.folder:
		return "the " + separate + " do not import each other; daemon connects them with functions"
	case strings.HasPrefix(imported, "cli/internal/") && strings.HasSuffix(imported, "cmd") && pkg != "cli":
		return "only cli imports a group of commands; what groups share is in a package of its own"
	}
	return ""
}

// Tests may import upward, since many run a whole daemon.
func TestImportsPointDownward(t *testing.T) {
	layers := readLayers(t)
	for _, s := range goFiles(t) {
		if _, known := layers.of(s.pkg); !known {
			t.Errorf("%s is in none of the layers in %s", s.path, mapPage)
			continue
		}
		for _, spec := range s.file.Imports {
			pkg, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			if why := layers.forbid(s.pkg, pkg); ours && !s.test && why != "" {
				t.Errorf("%s: %s must not import %s: %s (see %s)", s.at(spec.Pos()), s.pkg, pkg, why, mapPage)
			}
		}
	}
}

func TestImportsThatTheLayersForbid(t *testing.T) {
	layers := readLayers(t)
	for _, tt := range []struct{ pkg, imported, want string }{
		{"daemon", "health", ""},
		{"auth/identify", "auth/header", ""},
		{"auth/policy", "internal/kube/apigroups", ""},
		{"auth/policy", "internal/kube/whoami", "is above"},
		{"internal/net/listen", "config", "is above"},
		{"cli", "internal/testing/fakeapi", "is above"},
		{"health", "balancer", "do not import each other"},
		{"cli", "cli/internal/usecmd", ""},
		{"cli/internal/setupcmd", "cli/internal/usecmd", "only cli imports"},
		{"internal/new", "config", "in no layer"},
	} {
		if got := layers.forbid(tt.pkg, tt.imported); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s imports %s: %q, want %q", tt.pkg, tt.imported, got, tt.want)
		}
	}
}

func TestBannedImports(t *testing.T) {
	for _, s := range goFiles(t) {
		for _, spec := range s.file.Imports {
			path := strings.Trim(spec.Path.Value, `"`)
			for _, b := range bans {
				if !b.hits(path) || s.test && !b.tests || !matches(b.in, s.pkg) || matches(b.except, s.pkg) {
					continue
				}
				t.Errorf("%s: %s must not import %s: %s", s.at(spec.Pos()), s.pkg, path, b.why)
			}
		}
	}
}

func (b ban) hits(path string) bool {
	return path == b.path || strings.HasSuffix(b.path, "/") && strings.HasPrefix(path, b.path)
}

// matches reports whether pkg is in list. "..." is everything, and "cli/..." is cli with what is below it.
func matches(list []string, pkg string) bool {
	return slices.ContainsFunc(list, func(pattern string) bool {
		parent, below := strings.CutSuffix(pattern, "...")
		return pattern == pkg || below && strings.HasPrefix(pkg+"/", parent)
	})
}
