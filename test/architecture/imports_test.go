package architecture

import (
	"slices"
	"strings"
	"testing"
)

func TestImportsPointDownward(t *testing.T) {
	for _, s := range goFiles(t) {
		allowed, known := imports[s.pkg]
		if !known {
			t.Errorf("%s: package %s is not in the table of test/architecture/rules_test.go; add it with the packages that it may import", s.path, s.pkg)
			continue
		}
		if s.test {
			allowed = append(slices.Clip(allowed), testImports...)
			allowed = append(allowed, testOnly[s.pkg]...)
			allowed = append(allowed, s.pkg)
		}
		for _, spec := range s.file.Imports {
			path := strings.Trim(spec.Path.Value, `"`)
			pkg, ours := strings.CutPrefix(path, module+"/")
			if ours && !matches(allowed, pkg) {
				t.Errorf("%s: %s must not import %s; it may import %v", s.at(spec.Pos()), s.pkg, pkg, allowed)
			}
		}
	}
}

// TestEveryEdgeIsUsed refuses unused edges in the table: an import that uses
// one later would not get a review.
func TestEveryEdgeIsUsed(t *testing.T) {
	used := map[string]map[string]bool{}
	for _, s := range goFiles(t) {
		from := s.pkg
		if s.test {
			from += " (tests)"
		}
		if used[from] == nil {
			used[from] = map[string]bool{}
		}
		for _, spec := range s.file.Imports {
			if pkg, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/"); ours {
				used[from][pkg] = true
			}
		}
	}
	for pkg, allowed := range imports {
		if used[pkg] == nil && used[pkg+" (tests)"] == nil {
			t.Errorf("there is no package %s: remove its line", pkg)
		}
		for _, to := range allowed {
			if !used[pkg][to] {
				t.Errorf("%s may import %s, and does not: remove that from its line", pkg, to)
			}
		}
	}
	for pkg, allowed := range testOnly {
		for _, to := range allowed {
			if !used[pkg+" (tests)"][to] {
				t.Errorf("the tests of %s may import %s, and do not: remove that from testOnly", pkg, to)
			}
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

// matches reports whether pkg is in list; "..." is everything.
func matches(list []string, pkg string) bool {
	return slices.Contains(list, pkg) || slices.Contains(list, "...")
}
