package architecture

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// guardPackage is where goroutines begin.
const guardPackage = "internal/run/guard"

// unguarded are the packages whose goroutines may panic, with those below them:
// only guard itself, and the contexts that start its funcs, are part of the program.
var unguarded = []string{guardPackage, "internal/run/cancelable", "internal/testing", "internal/tools"}

// An unrecovered panic on any goroutine ends the process, with every client's
// sessions.
func TestEveryGoroutineHasAGuard(t *testing.T) {
	places := placesByPackage(t)
	for _, s := range goFiles(t) {
		if s.test || slices.ContainsFunc(unguarded, func(p string) bool { return strings.HasPrefix(s.pkg+"/", p+"/") }) {
			continue
		}
		for _, where := range bareGoroutines(s, places[s.pkg]) {
			t.Errorf("%s: start it with a guard.Place, so that a panic does not end the process", where)
		}
	}
}

// bareGoroutines are the places in a file where a goroutine, a timer's func or a
// context's begins without a guard. places are the package's own guards.
func bareGoroutines(s source, places map[string]string) (found []string) {
	clock, contexts := importName(s.file, "time"), importName(s.file, "context")
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			found = append(found, s.at(n.Pos())+": go")
		case *ast.SelectorExpr:
			of := ident(n.X)
			switch name := n.Sel.Name; {
			case name == "AfterFunc" && of != "" && (of == clock || of == contexts):
				found = append(found, s.at(n.Pos())+": "+of+".AfterFunc")
			case name == "OnEnd", (name == "Go" || name == "TryGo") && places[of] == "": // of a cancelable context, a sync.WaitGroup or an errgroup.Group
				found = append(found, s.at(n.Pos())+": ."+name)
			}
		}
		return true
	})
	return found
}

// importName is the name of an imported package in a file, "" if the file does
// not import it.
func importName(f *ast.File, path string) string {
	for _, spec := range f.Imports {
		if strings.Trim(spec.Path.Value, `"`) != path {
			continue
		}
		if spec.Name != nil {
			return spec.Name.Name
		}
		return path[strings.LastIndexByte(path, '/')+1:]
	}
	return ""
}

// placesByPackage are the guards: for each package the names of its variables,
// with what the log and the metric call them.
func placesByPackage(t *testing.T) map[string]map[string]string {
	t.Helper()
	all, count := make(map[string]map[string]string), 0
	for _, s := range goFiles(t) {
		guard := importName(s.file, module+"/"+guardPackage)
		if s.test || guard == "" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok {
				return true
			}
			for i, value := range spec.Values {
				made, ok := value.(*ast.CallExpr)
				if !ok || call(made) != guard+".At" {
					continue
				}
				name, ok := made.Args[0].(*ast.BasicLit)
				if !ok {
					t.Errorf("%s: the name of a guard.Place is written out", s.at(made.Pos()))
					continue
				}
				if all[s.pkg] == nil {
					all[s.pkg] = make(map[string]string)
				}
				all[s.pkg][spec.Names[i].Name] = strings.Trim(name.Value, `"`)
				count++
			}
			return true
		})
	}
	if count < 50 {
		t.Fatalf("only %d guards found", count)
	}
	return all
}

// plantedIn is the package whose import shows that a test plants panics.
const plantedIn = "internal/testing/plant"

// Package guard's own tests show that a panic ends only one piece of work. A place with
// cleanup of its own needs a test that shows that this cleanup works after a panic.
func TestEveryGuardWithCleanupHasATestThatPlantsAPanic(t *testing.T) {
	planted := make(map[string]bool)
	for _, s := range goFiles(t) {
		if !s.test || importName(s.file, module+"/"+plantedIn) == "" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if text, ok := n.(*ast.BasicLit); ok {
				planted[strings.Trim(text.Value, `"`)] = true
			}
			return true
		})
	}
	places := placesByPackage(t)
	for _, s := range goFiles(t) {
		if s.test {
			continue
		}
		for _, use := range usesWithCleanup(s, places[s.pkg]) {
			if name := places[s.pkg][use.Name]; !planted[name] {
				t.Errorf("%s: no test plants a panic at %q: do so with %s, and show that the cleanup here works", s.at(use.Pos()), name, plantedIn)
			}
		}
	}
}

// argumentsBeforeCleanup are guard.Place's methods that take funcs to run afterwards, with
// the number of arguments before those.
var argumentsBeforeCleanup = map[string]int{"Go": 1, "GoIn": 2, "OnDone": 2, "GoLoopIn": 3}

// usesWithCleanup returns the guards in a file that are given funcs to run afterwards, or
// whose caller looks at the result of Do.
func usesWithCleanup(s source, places map[string]string) (found []*ast.Ident) {
	var statement ast.Expr // the latest expression whose result is dropped
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ExprStmt:
			statement = n.X
		case *ast.DeferStmt:
			statement = n.Call
		case *ast.CallExpr:
			method, ok := n.Fun.(*ast.SelectorExpr)
			if !ok || places[ident(method.X)] == "" {
				break
			}
			before, takesCleanup := argumentsBeforeCleanup[method.Sel.Name]
			if takesCleanup && len(n.Args) > before || method.Sel.Name == "Do" && statement != n {
				found = append(found, method.X.(*ast.Ident))
			}
		}
		return true
	})
	return found
}

func TestUsesWithCleanupAreFound(t *testing.T) {
	const text = `package p
func f() {
	plain.Go(f)
	plain.Do(f)
	plain.GoLoopIn(ctx, group, f)
	followed.GoIn(group, f, f)
	if !checked.Do(f) { plain.Do(f) }
	once.Do(f)
}`
	s, err := parsed(token.NewFileSet(), "p/p.go", text)
	if err != nil {
		t.Fatal(err)
	}
	found := usesWithCleanup(s, map[string]string{"plain": "a", "followed": "b", "checked": "c"})
	if got := fmt.Sprint(found); got != "[followed checked]" {
		t.Errorf("found %s, want [followed checked]", got)
	}
}

func TestBareGoroutinesAreFound(t *testing.T) {
	const text = `package p
import ("context"; clock "time"; "sync"; "golang.org/x/sync/errgroup"; "github.com/kuberelay/kuberelay/internal/run/guard")
var place = guard.At("p")
func f(ctx context.Context, w *sync.WaitGroup, g errgroup.Group) {
	go f(ctx, w, g)
	w.Go(func() {})
	g.Go(func() error { return nil })
	clock.AfterFunc(1, func() {})
	later := context.AfterFunc
	later(ctx, func() {})
	place.Go(func() {})
	place.After(1, func() {})
}`
	s, err := parsed(token.NewFileSet(), "p/p.go", text)
	if err != nil {
		t.Fatal(err)
	}
	found := bareGoroutines(s, map[string]string{"place": "p"})
	if len(found) != 5 {
		t.Errorf("found %q, want the five that have no guard", found)
	}
}
