package architecture

import (
	"go/ast"
	"path"
	"strconv"
	"strings"
	"testing"
)

// aliasesFile has an exported package's released names for what is declared elsewhere.
const aliasesFile = "aliases.go"

func isInternal(pkg string) bool { return strings.HasPrefix(pkg, "internal/") }

// A type that goes by two names looks like two types.
func TestReleasedAliasesStandInOneFile(t *testing.T) {
	for _, s := range goFiles(t) {
		if s.test || !isInternal(s.pkg) && path.Base(s.path) == aliasesFile {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Assign.IsValid() && spec.Name.IsExported() {
				switch spec.Type.(type) {
				case *ast.Ident, *ast.SelectorExpr:
					t.Errorf("%s: use the real name of %s. If the alias is released, move it to %s", s.at(spec.Pos()), spec.Name, aliasesFile)
				}
			}
			return true
		})
	}
}

func TestOtherPackagesUseNoReleasedAlias(t *testing.T) {
	aliases := map[string]bool{} // import path, dot, name
	for _, s := range goFiles(t) {
		if !isInternal(s.pkg) && path.Base(s.path) == aliasesFile {
			for _, name := range declaredIn(s.file) {
				aliases[module+"/"+s.pkg+"."+name] = true
			}
		}
	}
	if !aliases[module+"/proxy.Cluster"] {
		t.Fatalf("proxy.Cluster is not among the %d aliases that were found", len(aliases))
	}
	for _, s := range goFiles(t) {
		if path.Base(s.path) == "aliases_test.go" {
			continue
		}
		imported := map[string]string{}
		for _, spec := range s.file.Imports {
			pkg, _ := strconv.Unquote(spec.Path.Value)
			imported[path.Base(pkg)] = pkg
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if use, ok := n.(*ast.SelectorExpr); ok {
				if pkg, ok := use.X.(*ast.Ident); ok && aliases[imported[pkg.Name]+"."+use.Sel.Name] {
					t.Errorf("%s: use the real name of %s.%s", s.at(use.Pos()), pkg, use.Sel)
				}
			}
			return true
		})
	}
}

// declaredIn returns the names that a file declares in its package.
func declaredIn(file *ast.File) (names []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				names = append(names, n.Name.Name)
			}
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				names = append(names, name.Name)
			}
		default:
			return true
		}
		return false
	})
	return names
}
