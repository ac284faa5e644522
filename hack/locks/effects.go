package main

import (
	"go/token"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// effect is something that a function does, itself or through others, and that
// matters while a mutex is held. One field is set.
type effect struct {
	mutex     string         // it locks this one
	hook      string         // it calls this func from another package
	parameter *ssa.Parameter // it calls this func from its caller
}

// step is where an effect comes from: the first of the calls that lead to it.
type step struct {
	at   token.Pos
	next *ssa.Function // nil: it happens here
	then effect        // of next
}

// outcome is what one call does.
type outcome map[effect]step

func (o outcome) add(e effect, s step) {
	if _, known := o[e]; !known {
		o[e] = s
	}
}

// maxDepth bounds the calls through which a helper's lock or unlock is followed.
const maxDepth = 30

// summarize computes the effects of all functions.
func (p *program) summarize() {
	p.exits = map[*ssa.Function]exit{}
	for range maxDepth {
		next := make(map[*ssa.Function]exit, len(p.functions))
		for _, f := range p.functions {
			next[f] = p.walk(f, nil)
		}
		if reflect.DeepEqual(p.exits, next) {
			break
		}
		p.exits = next
	}
	p.effects = map[*ssa.Function]map[effect]step{}
	for changed := true; changed; {
		changed = false
		for _, f := range p.functions {
			own := p.effects[f]
			if own == nil {
				own = outcome{}
				p.effects[f] = own
			}
			before := len(own)
			for _, b := range f.Blocks {
				for _, i := range b.Instrs {
					if call, ok := i.(ssa.CallInstruction); ok {
						for e, s := range p.does(f, call) {
							outcome(own).add(e, s)
						}
					}
				}
			}
			changed = changed || len(own) > before
		}
	}
}

// does returns the effects of one call in f.
func (p *program) does(f *ssa.Function, call ssa.CallInstruction) outcome {
	if _, ok := call.(*ssa.Go); ok {
		return nil
	}
	o, c := outcome{}, call.Common()
	if mutex, locks, unlocks := mutexCall(c); locks || unlocks {
		if locks {
			o.add(effect{mutex: mutex}, step{at: call.Pos()})
		}
		return o
	}
	switch callee := c.StaticCallee(); {
	case c.IsInvoke():
		for _, to := range p.invoked[call] {
			p.through(o, f, call, to)
		}
	case callee == nil:
		if _, builtin := c.Value.(*ssa.Builtin); !builtin {
			p.throughValue(o, f, call, c.Value)
		}
	case callee.Blocks != nil:
		p.through(o, f, call, callee)
	default:
		p.throughDependency(o, f, call, callee)
	}
	return o
}

// through adds the effects of a called function.
func (p *program) through(o outcome, f *ssa.Function, call ssa.CallInstruction, to *ssa.Function) {
	for e := range p.effects[to] {
		if e.parameter == nil {
			o.add(e, step{call.Pos(), to, e})
			continue
		}
		given := argument(call.Common(), to, e.parameter)
		switch {
		case given != nil:
			p.throughValue(o, f, call, given)
		case around(f, e.parameter.Parent()):
			o.add(e, step{call.Pos(), to, e})
		}
	}
}

// argument is the argument of a call for a parameter; nil if the parameter does
// not belong to to.
func argument(c *ssa.CallCommon, to *ssa.Function, parameter *ssa.Parameter) ssa.Value {
	n := slices.Index(to.Params, parameter)
	if c.IsInvoke() {
		n--
	}
	if n < 0 || n >= len(c.Args) || c.StaticCallee() != to && !c.IsInvoke() {
		return nil
	}
	return c.Args[n]
}

// around reports whether f is outer or a closure in it.
func around(f, outer *ssa.Function) bool {
	for ; f != nil; f = f.Parent() {
		if f == outer {
			return true
		}
	}
	return false
}

// throughValue adds the effects of calling a func value.
func (p *program) throughValue(o outcome, f *ssa.Function, call ssa.CallInstruction, v ssa.Value) {
	r := p.resolve(v)
	foreign := r.unknown
	for to := range r.known {
		if to.Blocks == nil {
			continue // a dependency's own, such as time.Now
		}
		foreign = foreign || packageOf(to) != packageOf(f) && packageOf(to) != contexts
		p.through(o, f, call, to)
	}
	if foreign && r.kept != "" {
		o.add(effect{hook: r.kept}, step{at: call.Pos()})
	}
	for parameter := range r.parameters {
		o.add(effect{parameter: parameter}, step{at: call.Pos()})
	}
}

// throughDependency adds the effects of our methods that a dependency calls.
func (p *program) throughDependency(o outcome, f *ssa.Function, call ssa.CallInstruction, callee *ssa.Function) {
	name := callee.String()
	if origin := callee.Origin(); origin != nil {
		name = origin.String()
	}
	if calling.MatchString(name) {
		for _, to := range p.callbacks[moduleOf(packageOf(callee))] {
			p.through(o, f, call, to)
		}
	}
	if elsewhere.MatchString(name) {
		return
	}
	for _, a := range call.Common().Args {
		if isFunc(a) {
			p.throughValue(o, f, call, a)
		}
	}
}
