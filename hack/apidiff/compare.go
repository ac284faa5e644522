package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// compare returns the incompatible changes between two results of describe, and the names with
// compatible ones. Both sides use the dependencies of the module in tree, as a program that
// upgrades would.
func compare(tree, released, current string) (broken, added []string, err error) {
	fset := token.NewFileSet()
	var files [2]*ast.File
	paths := []string{"unsafe"} // without any path, load would take the package in tree
	for i, source := range []string{released, current} {
		if files[i], err = parser.ParseFile(fset, "", source, parser.SkipObjectResolution); err != nil {
			return nil, nil, err
		}
		for _, spec := range files[i].Imports {
			paths = append(paths, strings.Trim(spec.Path.Value, `"`))
		}
	}
	loaded, err := load(tree, packages.NeedTypes, paths...)
	if err != nil {
		return nil, nil, err
	}
	config := types.Config{Importer: dependencies(loaded), IgnoreFuncBodies: true}
	var sides [2]*types.Package
	for i, file := range files {
		if sides[i], err = config.Check("api", fset, []*ast.File{file}, nil); err != nil {
			return nil, nil, err
		}
	}
	if sides[0].Scope().Len() == 0 {
		return nil, nil, errors.New("the release declares nothing")
	}
	for _, change := range apidiff.Changes(sides[0], sides[1]).Changes {
		if change.Compatible {
			name, _, _ := strings.Cut(change.Message, ": ")
			added = append(added, name)
		} else {
			broken = append(broken, change.Message)
		}
	}
	return broken, added, nil
}

// dependencies is a types.Importer of packages that are already loaded.
type dependencies []*packages.Package

func (d dependencies) Import(path string) (*types.Package, error) {
	for _, pkg := range d {
		if pkg.PkgPath == path {
			return pkg.Types, nil
		}
	}
	return nil, fmt.Errorf("package %s is not loaded", path)
}

// load loads packages as they are built for Linux, on whichever system it runs.
func load(tree string, mode packages.LoadMode, patterns ...string) ([]*packages.Package, error) {
	config := &packages.Config{Dir: tree, Mode: mode | packages.NeedName, Env: append(os.Environ(), "GOOS=linux")}
	loaded, err := packages.Load(config, patterns...)
	if err != nil {
		return nil, fmt.Errorf("cannot load the packages of %s: %w", tree, err)
	}
	for _, pkg := range loaded {
		if len(pkg.Errors) > 0 {
			return nil, fmt.Errorf("cannot load %s: %w", pkg.ID, pkg.Errors[0])
		}
	}
	return loaded, nil
}
