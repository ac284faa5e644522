package architecture

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// unlimitedReaders read files of any size. The values say what to use instead.
var unlimitedReaders = map[string]string{
	"tls.LoadX509KeyPair":                          "textfile.KeyPair",
	"clientcmd.LoadFromFile":                       "kubeconfigfile.Load",
	"clientcmd.GetConfigFromFileOrDie":             "kubeconfigfile.Load",
	"clientcmd.ClientConfigLoadingRules":           "kubeconfigfile.Rules",
	"clientcmd.NewDefaultClientConfigLoadingRules": "kubeconfigfile.DefaultRules",
	"clientcmd.NewDefaultPathOptions":              "kubeconfigfile.DefaultRules",
	"clientcmd.BuildConfigFromFlags":               "kubeconfigfile.DefaultRules",
	"api.FlattenConfig":                            "bounded.ReadFile",
	"rest.LoadTLSFiles":                            "bounded.ReadFile",
	"rest.HTTPClientFor":                           "kubeconfigfile.HTTPClient",
	"rest.TransportFor":                            "kubeconfigfile.Transport",
}

// limitedReadFile lists whose ReadFile has a limit. pageFiles are embedded in the program.
var limitedReadFile = []string{"bounded", "strictyaml", "pageFiles"}

// A path that names a disk image or /dev/zero by mistake must not exhaust the memory.
func TestFilesAreReadUpToALimit(t *testing.T) {
	for _, s := range goFiles(t) {
		isTool := strings.HasPrefix(s.pkg, "internal/tools/") || strings.HasPrefix(s.pkg, "internal/testing/") || strings.HasPrefix(s.pkg, "hack")
		setsLimits := s.pkg == "internal/os/bounded" || s.pkg == "internal/kube/kubeconfigfile"
		if s.test || isTool || setsLimits {
			continue
		}
		for _, problem := range unlimitedReads(s) {
			t.Error(problem)
		}
	}
}

// unlimitedReads describes the places at which a file may read an input of any size.
func unlimitedReads(s source) (problems []string) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		instead := ""
		switch n := n.(type) {
		case *ast.SelectorExpr:
			instead = unlimitedReaders[ident(n.X)+"."+n.Sel.Name]
			if n.Sel.Name == "ReadFile" && !slices.Contains(limitedReadFile, leftmost(n)) {
				instead = "bounded.ReadFile"
			}
		case *ast.CallExpr:
			if call(n) == "io.ReadAll" && !isLimitedOrBody(n.Args[0]) {
				instead = "ReadAll of a bounded.Limit"
			}
		}
		if instead != "" {
			problems = append(problems, s.at(n.Pos())+": this has no size limit: use "+instead)
		}
		return true
	})
	return problems
}

// leftmost returns the a of a.b.c.
func leftmost(e ast.Expr) string {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		return leftmost(selector.X)
	}
	return ident(e)
}

// isLimitedOrBody reports whether a reader has a limit, or is the body of an HTTP message, which is no file.
func isLimitedOrBody(reader ast.Expr) bool {
	switch r := reader.(type) {
	case *ast.CallExpr:
		return call(r) == "io.LimitReader" || call(r) == "http.MaxBytesReader"
	case *ast.SelectorExpr:
		return r.Sel.Name == "Body"
	}
	return false
}

func TestUnlimitedReadsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`bounded.ReadFile(path)`:                    0,
		`bounded.Token.ReadFile(path)`:              0,
		`io.ReadAll(io.LimitReader(r, 1))`:          0,
		`io.ReadAll(response.Body)`:                 0,
		`os.ReadFile`:                               1,
		`d.root.ReadFile(name)`:                     1,
		`io.ReadAll(os.Stdin)`:                      1,
		`io.ReadAll(f)`:                             1,
		`&clientcmd.ClientConfigLoadingRules{}`:     1,
		`tls.LoadX509KeyPair(certificate, keyFile)`: 1,
	} {
		s, err := parsed(token.NewFileSet(), "p/p.go", "package p\nvar _ = "+code)
		if err != nil {
			t.Fatal(err)
		}
		if got := unlimitedReads(s); len(got) != want {
			t.Errorf("%s: %q, want %d", code, got, want)
		}
	}
}
