package architecture

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

func TestCodeIsFinished(t *testing.T) {
	for _, s := range goFiles(t) {
		synctest := slices.ContainsFunc(s.file.Imports, func(i *ast.ImportSpec) bool {
			return i.Path.Value == `"testing/synctest"` || strings.HasSuffix(i.Path.Value, `/testnet"`)
		})
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				switch callee := call(n); {
				case callee == "panic" && s.pkg == "internal/testing/incident": // net/http has no other way to abort a response
				case callee == "panic" && s.pkg == "internal/testing/testnet": // ends a stuck test, as go test -timeout does
				case callee == "panic" && !s.test && s.pkg != "internal/run/guard" && s.pkg != "internal/testing/pki": // both do so for tests
					t.Errorf("%s: product code returns errors, it does not panic", s.at(n.Pos()))
				case callee == "time.Sleep" && s.test && !synctest:
					t.Errorf("%s: a test waits for an event, or sleeps in a synctest bubble", s.at(n.Pos()))
				case callee == "os.Exit" && s.file.Name.Name != "main" && !strings.HasPrefix(s.path, "cli/") && !s.test:
					t.Errorf("%s: only a command ends the process", s.at(n.Pos()))
				// Those under test/ need root and network namespaces, which not every
				// machine has; there, a skip is counted as one.
				case s.test && !strings.HasPrefix(s.path, "test/") && slices.Contains([]string{"t.Skip", "t.Skipf", "t.SkipNow", "b.Skip", "f.Skip"}, callee):
					t.Errorf("%s: a test that is skipped shows nothing", s.at(n.Pos()))
				}
			case *ast.KeyValueExpr:
				// A relay is named by a URI, which crypto/tls cannot verify: that file does it instead.
				if ident(n.Key) == "InsecureSkipVerify" && ident(n.Value) == "true" && s.path != "internal/relay/settings.go" {
					t.Errorf("%s: TLS is verified, in tests too", s.at(n.Pos()))
				}
			}
			return true
		})
	}
}

// call names the function that c calls: f, or x.f.
func call(c *ast.CallExpr) string {
	switch f := c.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		if x := ident(f.X); x != "" {
			return x + "." + f.Sel.Name
		}
	}
	return ""
}

func ident(e ast.Expr) string {
	if i, ok := e.(*ast.Ident); ok {
		return i.Name
	}
	return ""
}

func TestTreeHasNoForbiddenText(t *testing.T) {
	files := 0
	err := walk(func(path, text string, _ bool) error {
		files++
		for forbidden, why := range forbiddenText {
			if before, _, found := strings.Cut(text, forbidden); found && path != "test/architecture/rules_test.go" {
				t.Errorf("%s:%d: %q: %s", path, 1+strings.Count(before, "\n"), forbidden, why)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 30 {
		t.Errorf("only %d files found: this test looks at the wrong tree", files)
	}
}
