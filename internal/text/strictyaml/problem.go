package strictyaml

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// Problem is one error in a document.
type Problem struct {
	// File is the name of the file, empty if there is none.
	File string

	// Line and Column count from 1. They are 0 if the problem has no position
	// in the document.
	Line, Column int

	// Path is the field, such as clients[3].match[0].uid; empty for the
	// document as a whole.
	Path string

	// Err is the error itself. It contains no secrets.
	Err error
}

// Error returns "FILE:LINE: PATH: ERROR", without the parts that are unknown.
func (p *Problem) Error() string {
	var b strings.Builder
	switch {
	case p.File != "" && p.Line > 0:
		b.WriteString(p.File + ":" + strconv.Itoa(p.Line) + ": ")
	case p.File != "":
		b.WriteString(p.File + ": ")
	case p.Line > 0:
		b.WriteString("line " + strconv.Itoa(p.Line) + ": ")
	}
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	b.WriteString(p.Err.Error())
	return secret.Scrub(b.String()) // a value that is wrong may be a secret in the wrong place
}

// Unwrap returns Err.
func (p *Problem) Unwrap() error { return p.Err }

// Problems are all errors in a document. As an error, they have one line each,
// like those of [errors.Join].
type Problems []*Problem

// Error returns the lines of all problems.
func (p Problems) Error() string { return errors.Join(p.Unwrap()...).Error() }

// Unwrap returns the problems.
func (p Problems) Unwrap() []error {
	all := make([]error, len(p))
	for i, problem := range p {
		all[i] = problem
	}
	return all
}

// Sort orders the problems by their position in the document; those without one
// come first. Problems at the same position keep their order.
func (p Problems) Sort() {
	slices.SortStableFunc(p, func(a, b *Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}

// OrNil returns p as an error, nil if there is no problem.
func (p Problems) OrNil() error {
	if len(p) == 0 {
		return nil
	}
	return p
}
