package architecture

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// Every command, kuberelay credential included, pays for the package variables of the whole program. A
// pattern that is compiled on first use would panic only then, so this test compiles them all.
func TestRegularExpressionsAreLazyAndValid(t *testing.T) {
	for _, s := range goFiles(t) {
		if s.test || strings.HasPrefix(s.pkg, "internal/tools/") || strings.HasPrefix(s.pkg, "internal/testing/") {
			continue
		}
		for _, problem := range regexpProblems(s) {
			t.Error(problem)
		}
	}
}

// regexpProblems describes the patterns that a file compiles at the program's start, and the lazy ones
// that may be invalid.
func regexpProblems(s source) (problems []string) {
	for _, declaration := range s.file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		atStart := !isFunction || function.Name.Name == "init"
		ast.Inspect(declaration, func(n ast.Node) bool {
			c, isCall := n.(*ast.CallExpr)
			switch {
			case !isCall:
			case atStart && call(c) == "regexp.MustCompile":
				problems = append(problems, s.at(c.Pos())+": use lazyregexp.New, so that commands start quickly")
			case call(c) == "lazyregexp.New":
				if err := compileLiteral(s.fset, c.Args[0]); err != nil {
					problems = append(problems, s.at(c.Pos())+": "+err.Error())
				}
			}
			return true
		})
	}
	return problems
}

func compileLiteral(fset *token.FileSet, pattern ast.Expr) error {
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	if err := types.CheckExpr(fset, nil, token.NoPos, pattern, info); err != nil {
		return fmt.Errorf("write the pattern with string literals only: %w", err)
	}
	_, err := regexp.Compile(constant.StringVal(info.Types[pattern].Value))
	return err
}

func TestProblemsOfRegularExpressionsAreFound(t *testing.T) {
	for code, want := range map[string]string{
		`var a = lazyregexp.New("(a" + "b)")`:        "",
		`func f() { regexp.MustCompile(name) }`:      "",
		`var a = []any{regexp.MustCompile("a")}`:     "use lazyregexp.New",
		`func init() { a = regexp.MustCompile("") }`: "use lazyregexp.New",
		`var a = lazyregexp.New("(a" + "b")`:         "missing closing )",
		`func f() { lazyregexp.New(name) }`:          "string literals only",
	} {
		s, err := parsed(token.NewFileSet(), "p/p.go", "package p\n"+code)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(regexpProblems(s), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", code, got, want)
		}
	}
}
