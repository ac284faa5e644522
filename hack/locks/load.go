package main

import (
	"errors"
	"fmt"
	"go/types"
	"regexp"

	"golang.org/x/tools/go/callgraph/vta"
	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

// program is an index of the code, built before any path is followed.
type program struct {
	ssa       *ssa.Program
	ours      map[*types.Package]bool // whose source was read
	functions []*ssa.Function         // those with a body, wrappers included

	invoked   map[ssa.CallInstruction][]*ssa.Function // what a call of an interface's method may reach
	stored    map[types.Object][]ssa.Value            // the funcs in fields and package-level variables
	elements  map[string][]ssa.Value                  // those in slices, arrays and maps, by their type
	sites     map[*ssa.Function][][]ssa.Value         // the arguments of its calls, the receiver first
	callbacks map[string][]*ssa.Function              // our methods that a dependency was given, by its module

	effects map[*ssa.Function]map[effect]step
	exits   map[*ssa.Function]exit
}

func load(dir string, patterns []string) (*program, error) {
	found, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.LoadSyntax | packages.NeedModule}, patterns...)
	if err != nil {
		return nil, err
	}
	var problems []error
	packages.Visit(found, nil, func(p *packages.Package) {
		for _, e := range p.Errors {
			problems = append(problems, e)
		}
	})
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("no packages in %s", dir)
	}
	program, read := ssautil.Packages(found, ssa.InstantiateGenerics)
	program.Build()
	ours := map[*types.Package]bool{}
	for _, r := range read {
		ours[r.Pkg] = true
	}
	return index(program, ours), nil
}

// index collects what is looked up frequently.
func index(prog *ssa.Program, ours map[*types.Package]bool) *program {
	p := &program{
		ssa:       prog,
		ours:      ours,
		invoked:   map[ssa.CallInstruction][]*ssa.Function{},
		stored:    map[types.Object][]ssa.Value{},
		elements:  map[string][]ssa.Value{},
		sites:     map[*ssa.Function][][]ssa.Value{},
		callbacks: map[string][]*ssa.Function{},
	}
	all := ssautil.AllFunctions(prog)
	for f := range all {
		if f.Blocks != nil && f.TypeParams().Len() == len(f.TypeArgs()) {
			p.functions = append(p.functions, f)
		}
	}
	for f, node := range vta.CallGraph(all, nil).Nodes {
		if f == nil || f.Blocks == nil {
			continue
		}
		for _, e := range node.Out {
			if e.Site != nil && e.Site.Common().IsInvoke() && e.Callee.Func.Blocks != nil {
				p.invoked[e.Site] = append(p.invoked[e.Site], e.Callee.Func)
			}
		}
	}
	for _, f := range p.functions {
		for _, b := range f.Blocks {
			for _, i := range b.Instrs {
				p.note(i)
			}
		}
	}
	return p
}

func (p *program) note(i ssa.Instruction) {
	switch i := i.(type) {
	case *ssa.Store:
		if !isFunc(i.Val) {
			return
		}
		if o := variable(i.Addr); o != nil {
			p.stored[o] = append(p.stored[o], i.Val)
		} else if _, element := i.Addr.(*ssa.IndexAddr); element {
			p.elements[i.Val.Type().String()] = append(p.elements[i.Val.Type().String()], i.Val)
		}
	case *ssa.MapUpdate:
		if isFunc(i.Value) {
			p.elements[i.Value.Type().String()] = append(p.elements[i.Value.Type().String()], i.Value)
		}
	case *ssa.MakeInterface:
		p.noteCallback(i)
	case ssa.CallInstruction:
		call := i.Common()
		if f := call.StaticCallee(); f != nil {
			p.sites[f] = append(p.sites[f], call.Args)
		}
		for _, f := range p.invoked[i] {
			p.sites[f] = append(p.sites[f], append([]ssa.Value{call.Value}, call.Args...))
		}
	}
}

// variable is the field or package-level variable at an address; else nil.
func variable(address ssa.Value) types.Object {
	switch a := address.(type) {
	case *ssa.FieldAddr:
		return fieldOf(a.X.Type(), a.Field)
	case *ssa.Global:
		return a.Object()
	}
	return nil
}

func fieldOf(t types.Type, n int) *types.Var {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	return t.Underlying().(*types.Struct).Field(n).Origin()
}

// packageOf is the path of the package whose source has f.
func packageOf(f *ssa.Function) string {
	for f.Parent() != nil {
		f = f.Parent()
	}
	if o := f.Origin(); o != nil {
		f = o
	}
	if o := f.Object(); o != nil && o.Pkg() != nil {
		return o.Pkg().Path()
	}
	if f.Pkg != nil {
		return f.Pkg.Pkg.Path()
	}
	return ""
}

var folders = regexp.MustCompile(`[\w.\-]+/`)

// short is a name without the directories of its packages.
func short(name string) string { return folders.ReplaceAllString(name, "") }
