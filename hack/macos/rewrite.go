package main

import (
	"cmp"
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// substitutes maps expressions to their values on macOS. Each still uses the package of the
// original, whose import could otherwise be unused.
var substitutes = map[string]string{
	"runtime.GOOS":     `min("darwin", runtime.GOOS)`, // a constant, and "darwin" sorts before "linux"
	"os.UserCacheDir":  belowHome("/Library/Caches"),
	"os.UserConfigDir": belowHome("/Library/Application Support"),
}

// testenvSubstitutes apply to the package testenv, which looks for a short temporary directory.
// hack/macos.sh creates the one that stands for /tmp, which on macOS is a symlink to /private/tmp.
var testenvSubstitutes = map[string]string{
	`"/tmp"`:         `os.Getenv("KUBERELAY_MACOS_TMP")`,
	`"/private/tmp"`: `os.Getenv("KUBERELAY_MACOS_TMP")`,
}

// swapSystems makes a build constraint hold on Linux if the original holds on macOS.
var swapSystems = strings.NewReplacer("linux", "darwin", "darwin", "linux")

// belowHome returns the source of a function like os.UserCacheDir.
func belowHome(dir string) string {
	return `(func() (string, error) { home, err := os.UserHomeDir(); if err != nil { return "", err }; ` +
		`return home + "` + dir + `", nil })`
}

// edit replaces a node of a file.
type edit struct {
	node ast.Node
	text string
}

// rewrite returns a Go file as it would behave on macOS. Every line keeps its number.
func rewrite(name string, source []byte) ([]byte, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	edits := slices.Concat(constraintEdits(file), expressionEdits(file))
	// The last comes first, so that no edit moves the text of the remaining ones.
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Compare(b.node.Pos(), a.node.Pos()) })
	for _, e := range edits {
		start := fset.Position(e.node.Pos()).Offset
		end := fset.Position(e.node.End()).Offset
		source = slices.Concat(source[:start], []byte(e.text), source[end:])
	}
	return source, nil
}

func constraintEdits(file *ast.File) []edit {
	var edits []edit
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if constraint.IsGoBuild(comment.Text) {
				edits = append(edits, edit{comment, swapSystems.Replace(comment.Text)})
			}
		}
	}
	return edits
}

func expressionEdits(file *ast.File) []edit {
	var edits []edit
	for node := range ast.Preorder(file) {
		var text string
		switch node := node.(type) {
		case *ast.SelectorExpr:
			text = substitutes[types.ExprString(node)]
		case *ast.BasicLit:
			if file.Name.Name == "testenv" {
				text = testenvSubstitutes[node.Value]
			}
		}
		if text != "" {
			edits = append(edits, edit{node, text})
		}
	}
	return edits
}
