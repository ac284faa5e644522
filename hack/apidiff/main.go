// Command apidiff fails if a program that compiles with a release of kuberelay may not
// compile with the tree, or if the tree exports a new name without a reason in additions.txt.
//
//	apidiff TREE RELEASE.txt...  compares the tree with each release
//	apidiff TREE                 prints the tree's API, to be saved as releases/NAME.txt
//
// The releases are files and not commits, so that the check needs no git history. After a
// release, add its file: go run . ../.. >releases/v1.2.3.txt
//
// The rules are those of golang.org/x/exp/apidiff. That package follows aliases and renamed
// types only within one package: it would report every type that has moved behind an alias,
// and would not compare the fields and methods of an internal type that a signature exposes.
// So each side is first written as the source of a single package (see describe.go).
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
)

func main() {
	flag.Parse()
	if err := run(flag.Args(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

var errIncompatible = errors.New("the Go API has changed incompatibly: restore the names above, with an alias or a wrapper if code has moved")

func run(args []string, out io.Writer) error {
	if len(args) == 0 {
		return errors.New("usage: apidiff TREE [RELEASE.txt...]")
	}
	tree, releases := args[0], args[1:]
	current, err := describe(tree)
	if err != nil {
		return err
	}
	if len(releases) == 0 {
		_, err := io.WriteString(out, current)
		return err
	}
	var verdict error
	var unreleased []string
	newest := slices.MaxFunc(releases, byVersion)
	for _, file := range releases {
		released, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		broken, added, err := compare(tree, string(released), current)
		if err != nil {
			return fmt.Errorf("cannot compare with %s: %w", file, err)
		}
		fmt.Fprintf(out, "%s: %d incompatible changes, %d compatible\n", file, len(broken), len(added))
		if file == newest {
			unreleased = added
		}
		for _, change := range broken {
			fmt.Fprintln(out, " ", change)
			verdict = errIncompatible
		}
	}
	return errors.Join(verdict, checkAdditions(tree, unreleased))
}
