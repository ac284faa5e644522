// Apigen prints test/api, a program that compiles only while the Go API of a release is intact:
//
//	go run ./apigen SOURCE
//
// SOURCE is a directory with that release. The API is every exported name of the packages daemon,
// config and cli, the methods of their types, and the fields and constants of each type that they lead to.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"

	"golang.org/x/tools/go/packages"
)

// withdrawn are the names that the next release may remove. The changelog must name each.
var withdrawn = map[string]bool{
	"config.SectionHashes":          true,
	"config.Problems.ExplainPasted": true,
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: apigen SOURCE")
		os.Exit(2)
	}
	source, err := generate(os.Args[1], "./cli", "./config", "./daemon")
	if err == nil {
		_, err = os.Stdout.Write(source)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "apigen:", err)
		os.Exit(1)
	}
}

// generate returns the program for some packages of the module in dir.
func generate(dir string, patterns ...string) ([]byte, error) {
	const mode = packages.NeedName | packages.NeedModule | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	roots, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, patterns...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(roots) > 0 {
		return nil, errors.New("the release does not compile")
	}
	w := &walker{program: newProgram(), module: roots[0].Module.Path, reached: map[*types.TypeName]string{}}
	for _, root := range roots {
		w.usePackage(root.Types)
	}
	w.useReachedTypes()
	return w.source()
}
