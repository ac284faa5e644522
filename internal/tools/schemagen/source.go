package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
)

// notProduct are the folders whose code is not in the program.
var notProduct = []string{"bin", "dist", "hack", "test", "internal/tools", "internal/testing"}

// filesWith parses the program's Go files that contain the text, in the order of their paths.
func filesWith(root, text string) (files []*ast.File, err error) {
	source := os.DirFS(root)
	err = fs.WalkDir(source, ".", func(path string, entry fs.DirEntry, err error) error {
		hidden := path != "." && strings.HasPrefix(path, ".")
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (slices.Contains(notProduct, path) || hidden):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		code, err := fs.ReadFile(source, path)
		if err != nil || !bytes.Contains(code, []byte(text)) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, code, parser.ParseComments|parser.SkipObjectResolution)
		files = append(files, file)
		return err
	})
	return files, err
}

// stringOf returns the value of a string literal, and "" for any other node.
func stringOf(node ast.Node) string {
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
	return text
}

// fieldOf returns the string literal that a composite literal gives to a field, or "".
func fieldOf(literal *ast.CompositeLit, name string) string {
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			if key, ok := pair.Key.(*ast.Ident); ok && key.Name == name {
				return stringOf(pair.Value)
			}
		}
	}
	return ""
}
