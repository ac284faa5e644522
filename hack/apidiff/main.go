// Command apidiff fails if a program that compiles with a release of kuberelay may not
// compile with the tree, or if the tree exports a new name without a reason in additions.txt.
//
//	apidiff TREE RELEASE.txt  compares the tree with the release
//	apidiff TREE              prints the tree's API, to be saved as releases/NAME.txt
//
// The release is a file and not a commit, so that the check needs no git history. Later releases do not
// extend it. A name may be removed from it unless the packages daemon, config and cli lead to that name.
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
	if len(args) == 0 || len(args) > 2 {
		return errors.New("usage: apidiff TREE [RELEASE.txt]")
	}
	tree := args[0]
	current, err := describe(tree)
	if err != nil {
		return err
	}
	if len(args) == 1 {
		_, err := io.WriteString(out, current)
		return err
	}
	file := args[1]
	released, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	broken, added, err := compare(tree, string(released), current)
	if err != nil {
		return fmt.Errorf("cannot compare with %s: %w", file, err)
	}
	fmt.Fprintf(out, "%s: %d incompatible changes, %d compatible\n", file, len(broken), len(added))
	var verdict error
	for _, change := range broken {
		fmt.Fprintln(out, " ", change)
		verdict = errIncompatible
	}
	return errors.Join(verdict, checkAdditions(tree, added))
}
