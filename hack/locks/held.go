package main

import (
	"go/token"
	"go/types"
	"maps"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// held are the mutexes that may be locked at one point of a function, and
// whether the Unlock of each is deferred.
type held map[string]bool

// exit is what a function does to the mutexes of its caller.
type exit struct {
	leaves   held // locked, for the caller to unlock
	releases held // unlocked, as the caller had locked them
}

// mutexCall reports which mutex a call locks or unlocks.
func mutexCall(c *ssa.CallCommon) (mutex string, locks, unlocks bool) {
	f := c.StaticCallee()
	if f == nil || f.Signature.Recv() == nil || len(c.Args) == 0 {
		return "", false, false
	}
	switch f.String() {
	case "(*sync.Mutex).Lock", "(*sync.Mutex).TryLock", "(*sync.RWMutex).Lock", "(*sync.RWMutex).TryLock", "(*sync.RWMutex).RLock", "(*sync.RWMutex).TryRLock":
		return mutexName(c.Args[0]), true, false
	case "(*sync.Mutex).Unlock", "(*sync.RWMutex).Unlock", "(*sync.RWMutex).RUnlock":
		return mutexName(c.Args[0]), false, true
	}
	if !isLock(f.Signature.Recv().Type()) {
		return "", false, false
	}
	switch f.Name() {
	case "Lock", "TryLock", "Await":
		return mutexName(c.Args[0]), true, false
	case "Unlock":
		return mutexName(c.Args[0]), false, true
	}
	return "", false, false
}

// isLock reports whether a type is a mutex with something added, such as
// lock.Mutex: it has Lock and Unlock, and so each value is a mutex of its own.
func isLock(t types.Type) bool {
	pointer, ok := t.(*types.Pointer)
	if !ok {
		return false
	}
	named, ok := types.Unalias(pointer.Elem()).(*types.Named)
	if !ok || named.Obj().Pkg() == nil || moduleOf(named.Obj().Pkg().Path()) == "std" {
		return false
	}
	methods := types.NewMethodSet(pointer)
	return methods.Lookup(nil, "Lock") != nil && methods.Lookup(nil, "Unlock") != nil
}

// tried is the mutex that a block ends by trying to lock, and the branch on which
// it is not locked; "" for every other block.
func tried(b *ssa.BasicBlock) (mutex string, failed int) {
	last, ok := b.Instrs[len(b.Instrs)-1].(*ssa.If)
	if !ok {
		return "", 0
	}
	failed = 1 // if x.TryLock() { … }
	condition := last.Cond
	if not, ok := condition.(*ssa.UnOp); ok && not.Op == token.NOT {
		condition, failed = not.X, 0
	}
	if compared, ok := condition.(*ssa.BinOp); ok { // if err := x.Await(…); err != nil
		condition = compared.X
		if compared.Op == token.NEQ {
			failed = 0
		}
	}
	call, ok := condition.(*ssa.Call)
	if !ok {
		return "", 0
	}
	if mutex, locks, _ := mutexCall(call.Common()); locks {
		return mutex, failed
	}
	return "", 0
}

// mutexName names a mutex by what holds it.
func mutexName(v ssa.Value) string {
	switch v := v.(type) {
	case *ssa.FieldAddr:
		field := fieldOf(v.X.Type(), v.Field).Name()
		t := v.X.Type().Underlying().(*types.Pointer).Elem()
		if named, ok := types.Unalias(t).(*types.Named); ok {
			return named.Obj().Pkg().Name() + "." + named.Obj().Name() + "." + field
		}
		return mutexName(v.X) + "." + field // of a struct without a name
	case *ssa.Global:
		return v.Pkg.Pkg.Name() + "." + v.Name()
	case *ssa.Alloc:
		return short(v.Parent().String()) + "'s " + v.Comment
	case *ssa.FreeVar:
		if b := binding(v); b != nil {
			return mutexName(b)
		}
	case *ssa.UnOp:
		if v.Op == token.MUL {
			return mutexName(v.X)
		}
	}
	return v.Type().String() + " " + v.Name()
}

// walk follows the mutexes through a function, and calls see with each call and
// the mutexes that are locked then.
func (p *program) walk(f *ssa.Function, see func(ssa.CallInstruction, held)) exit {
	result := exit{held{}, held{}}
	at := make([]held, len(f.Blocks))
	at[0] = held{}
	if see != nil { // a helper that unlocks begins with the mutex locked
		maps.Copy(at[0], p.exits[f].releases)
	}
	for todo := []*ssa.BasicBlock{f.Blocks[0]}; len(todo) > 0; {
		b := todo[0]
		todo = todo[1:]
		holding := maps.Clone(at[b.Index])
		for _, i := range b.Instrs {
			p.pass(i, holding, result.releases)
		}
		if _, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Return); ok {
			for mutex, deferred := range holding {
				if !deferred {
					result.leaves[mutex] = false
				}
			}
		}
		attempt, failed := tried(b)
		for n, next := range b.Succs {
			then := holding
			if attempt != "" && n == failed {
				then = maps.Clone(holding)
				delete(then, attempt)
			}
			if merge(&at[next.Index], then) && !slices.Contains(todo, next) {
				todo = append(todo, next)
			}
		}
	}
	if see == nil {
		return result
	}
	for _, b := range f.Blocks {
		holding := maps.Clone(at[b.Index])
		if holding == nil {
			continue // not reached
		}
		for _, i := range b.Instrs {
			if call, ok := i.(ssa.CallInstruction); ok {
				see(call, during(call, holding))
			}
			p.pass(i, holding, held{})
		}
	}
	return result
}

// during is what is locked while a call runs. A deferred one runs before the
// Unlocks that were deferred earlier.
func during(call ssa.CallInstruction, holding held) held {
	switch call.(type) {
	case *ssa.Go:
		return nil
	case *ssa.Defer:
		locked := maps.Clone(holding)
		maps.DeleteFunc(locked, func(_ string, deferred bool) bool { return !deferred })
		return locked
	}
	return holding
}

// pass changes what is held by what an instruction does.
func (p *program) pass(i ssa.Instruction, holding, releases held) {
	call, ok := i.(ssa.CallInstruction)
	if !ok {
		return
	}
	var done exit
	if mutex, locks, unlocks := mutexCall(call.Common()); locks {
		done.leaves = held{mutex: false}
	} else if unlocks {
		done.releases = held{mutex: false}
	} else if f := call.Common().StaticCallee(); f != nil {
		done = p.exits[f]
	}
	switch call.(type) {
	case *ssa.Go:
	case *ssa.Defer:
		for mutex := range done.releases {
			holding[mutex] = true
		}
	default:
		for mutex := range done.releases {
			if _, locked := holding[mutex]; !locked {
				releases[mutex] = false
			}
			delete(holding, mutex)
		}
		for mutex := range done.leaves {
			holding[mutex] = false
		}
	}
}

// merge adds the mutexes held on another path to a block, and reports a change.
func merge(into *held, from held) (changed bool) {
	if *into == nil {
		*into = maps.Clone(from)
		return true
	}
	for mutex, deferred := range from {
		if was, known := (*into)[mutex]; !known || deferred && !was {
			(*into)[mutex] = deferred
			changed = true
		}
	}
	return changed
}
