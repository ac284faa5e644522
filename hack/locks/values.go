package main

import (
	"go/token"
	"go/types"

	"golang.org/x/tools/go/ssa"
)

// funcs is what a func value may be.
type funcs struct {
	known      map[*ssa.Function]bool
	parameters map[*ssa.Parameter]bool // of the function itself or of one around it
	kept       string                  // the field or variable that it was kept in
	unknown    bool
}

// resolve finds out what a func value may be. Parameters are not resolved: the
// caller does that.
func (p *program) resolve(v ssa.Value) funcs {
	r := funcs{known: map[*ssa.Function]bool{}, parameters: map[*ssa.Parameter]bool{}}
	p.follow(v, &r, map[ssa.Value]bool{}, true)
	return r
}

// follow adds to r the funcs that v may be. here is true while v is in the function that resolve
// began in, whose parameters are left to its caller.
func (p *program) follow(v ssa.Value, r *funcs, seen map[ssa.Value]bool, here bool) {
	if seen[v] {
		return
	}
	seen[v] = true
	switch v := v.(type) {
	case *ssa.Function:
		r.known[v] = true
	case *ssa.MakeClosure:
		r.known[v.Fn.(*ssa.Function)] = true
	case *ssa.ChangeType:
		p.follow(v.X, r, seen, here)
	case *ssa.Phi:
		for _, e := range v.Edges {
			p.follow(e, r, seen, here)
		}
	case *ssa.Parameter:
		if here {
			r.parameters[v] = true
			return
		}
		p.followParameter(v, r, seen)
	case *ssa.UnOp:
		if v.Op == token.MUL {
			p.followAddress(v.X, v, r, seen, here)
		}
	case *ssa.Field:
		p.followKept(fieldOf(v.X.Type(), v.Field), r, seen)
	case *ssa.Lookup, *ssa.Index:
		p.followElement(v, r, seen)
	case *ssa.Extract:
		if _, call := v.Tuple.(*ssa.Call); !call { // of a map
			p.followElement(v, r, seen)
			return
		}
		p.followResult(v.Tuple, v.Index, r, seen)
	case *ssa.Call:
		p.followResult(v, 0, r, seen)
	case *ssa.Const: // nil
	default:
		r.unknown = true
	}
}

// followAddress follows what is at an address; at is where it is read.
func (p *program) followAddress(a, at ssa.Value, r *funcs, seen map[ssa.Value]bool, here bool) {
	if o := variable(a); o != nil {
		p.followKept(o, r, seen)
		return
	}
	switch a := a.(type) {
	case *ssa.Alloc:
		for _, user := range *a.Referrers() {
			if s, ok := user.(*ssa.Store); ok && s.Addr == a {
				p.follow(s.Val, r, seen, here)
			}
		}
	case *ssa.FreeVar:
		if b := binding(a); b != nil {
			p.followAddress(b, at, r, seen, here)
		}
	case *ssa.IndexAddr:
		p.followElement(at, r, seen)
	default:
		r.unknown = true
	}
}

// followElement follows the elements of all slices, arrays and maps of a type:
// it does not tell these apart.
func (p *program) followElement(v ssa.Value, r *funcs, seen map[ssa.Value]bool) {
	t := v.Type().String()
	if r.kept == "" {
		r.kept = "one of several " + short(t)
	}
	for _, e := range p.elements[t] {
		p.follow(e, r, seen, false)
	}
}

// binding is what a closure's variable is in the function around it.
func binding(v *ssa.FreeVar) ssa.Value {
	f := v.Parent()
	if f.Referrers() == nil {
		return nil // a method value's wrapper
	}
	for _, user := range *f.Referrers() {
		c, ok := user.(*ssa.MakeClosure)
		if !ok {
			continue
		}
		for n, free := range f.FreeVars {
			if free == v {
				return c.Bindings[n]
			}
		}
	}
	return nil
}

func (p *program) followKept(o types.Object, r *funcs, seen map[ssa.Value]bool) {
	if r.kept == "" {
		r.kept = o.Name()
		if o.Pkg() != nil {
			r.kept = o.Pkg().Name() + "'s " + o.Name()
		}
	}
	values := p.stored[o]
	if len(values) == 0 && o.Exported() && p.ours[o.Pkg()] {
		r.unknown = true // else it is a dependency's own, or only tests set it
	}
	for _, v := range values {
		p.follow(v, r, seen, false)
	}
}

func (p *program) followParameter(v *ssa.Parameter, r *funcs, seen map[ssa.Value]bool) {
	f := v.Parent()
	if len(p.sites[f]) == 0 {
		r.unknown = true
	}
	for n, parameter := range f.Params {
		if parameter == v {
			for _, args := range p.sites[f] {
				p.follow(args[n], r, seen, false)
			}
		}
	}
}

// followResult follows the result of a function. The result of a dependency
// calls at most the funcs passed to that function.
func (p *program) followResult(v ssa.Value, n int, r *funcs, seen map[ssa.Value]bool) {
	call, ok := v.(*ssa.Call)
	if !ok {
		r.unknown = true
		return
	}
	makers := funcs{known: map[*ssa.Function]bool{}}
	switch f := call.Call.StaticCallee(); {
	case f != nil:
		makers.known[f] = true
	case call.Call.IsInvoke():
		for _, f := range p.invoked[call] {
			makers.known[f] = true
		}
	default:
		p.follow(call.Call.Value, &makers, seen, false)
		r.unknown = r.unknown || makers.unknown
	}
	for f := range makers.known {
		if f.Blocks == nil && f.String() != "context.AfterFunc" { // its result only stops the func
			for _, a := range call.Call.Args {
				if isFunc(a) {
					p.follow(a, r, seen, false)
				}
			}
		}
		for _, b := range f.Blocks {
			if result, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Return); ok {
				p.follow(result.Results[n], r, seen, false)
			}
		}
	}
}

func isFunc(v ssa.Value) bool {
	_, ok := v.Type().Underlying().(*types.Signature)
	return ok
}
