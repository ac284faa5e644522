package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// walker writes a use of each name of the API. It converts no value to an interface, because deadcode
// would then take all exported methods of its type for reachable.
type walker struct {
	*program
	module  string
	reached map[*types.TypeName]string // an expression for a pointer to each type
	pending []*types.Named             // reached, but not yet used
}

func (w *walker) usePackage(pkg *types.Package) {
	w.line("\n// package %s", pkg.Name())
	for _, name := range pkg.Scope().Names() {
		o := pkg.Scope().Lookup(name)
		if !o.Exported() || withdrawn[w.nameOf(o)] {
			continue
		}
		switch o := o.(type) {
		case *types.Const:
			w.useConstant(o)
		case *types.Var:
			w.use("&"+w.nameOf(o), o.Type())
		case *types.Func:
			w.useFunction(w.nameOf(o), o.Signature())
		case *types.TypeName:
			w.use("new("+w.nameOf(o)+")", o.Type())
			w.useMethods(o)
		}
	}
}

func (w *walker) useConstant(c *types.Const) {
	t := types.Default(c.Type())
	w.use("new("+w.nameOf(c)+")", t)
	if t != c.Type() { // Only an untyped constant is assignable to a new type.
		name := "untyped_" + t.String()
		w.helpers[fmt.Sprintf("type %s %s", name, t)] = true
		w.line("is[%s](%s)", name, w.nameOf(c))
	}
}

// useMethods uses method expressions, which also check the kind of receiver.
func (w *walker) useMethods(o *types.TypeName) {
	ofValue := types.NewMethodSet(o.Type())
	for method := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
		name := method.Obj().Name()
		if !method.Obj().Exported() || withdrawn[w.nameOf(o)+"."+name] {
			continue
		}
		receiver, expr := o.Type(), w.nameOf(o)
		if ofValue.Lookup(nil, name) == nil {
			receiver, expr = types.NewPointer(receiver), "(*"+expr+")"
		}
		sig := method.Obj().(*types.Func).Signature()
		params := slices.AppendSeq([]*types.Var{types.NewParam(0, nil, "", receiver)}, sig.Params().Variables())
		w.useFunction(expr+"."+name, types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), sig.Results(), sig.Variadic()))
	}
}

func (w *walker) useFunction(expr string, sig *types.Signature) {
	if name, ok := w.spell(sig); ok {
		w.line("is[%s](%s)", name, expr)
		return
	}
	helper := w.signatureHelper(sig)
	for i, v := range slices.AppendSeq(slices.Collect(sig.Params().Variables()), sig.Results().Variables()) {
		w.use(fmt.Sprintf("&%s(%s).T%d", helper, expr, i), v.Type())
	}
}

// use checks that the expression pointer has the type *t. If the program cannot name t, it checks the parts of t.
func (w *walker) use(pointer string, t types.Type) {
	if name, ok := w.spell(t); ok {
		w.line("is[*%s](%s)", name, pointer)
		return
	}
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		w.useHidden(pointer, t)
	case *types.Pointer:
		w.use(deref(pointer), t.Elem())
	case *types.Slice:
		w.use("&"+operand(deref(pointer))+"[0]", t.Elem())
	case *types.Map:
		w.helpers[entryHelper] = true
		w.use("&entry("+pointer+").Key", t.Key())
		w.use("&entry("+pointer+").Value", t.Elem())
	case *types.Signature:
		w.useFunction(deref(pointer), t)
	case *types.Struct:
		w.useFields(pointer, t)
	default:
		w.line("_ = %s", pointer)
	}
}

// useHidden keeps the first pointer to an internal or unexported type in a variable, and compares the others with it.
func (w *walker) useHidden(pointer string, t *types.Named) {
	if first, found := w.reached[t.Obj()]; found {
		w.helpers[sameHelper] = true
		w.line("same(%s, %s)", first, pointer)
		return
	}
	variable := t.Obj().Pkg().Name() + "_" + t.Obj().Name()
	w.line("%s := %s\n_ = %[1]s", variable, pointer)
	w.reach(t, variable)
}

func (w *walker) reach(t *types.Named, pointer string) {
	pkg := t.Obj().Pkg()
	if _, found := w.reached[t.Obj()]; found || pkg == nil || !strings.HasPrefix(pkg.Path()+"/", w.module+"/") {
		return
	}
	w.reached[t.Obj()] = pointer
	w.pending = append(w.pending, t)
}

// useReachedTypes uses the fields and constants of each reached type, which may reach more.
func (w *walker) useReachedTypes() {
	for len(w.pending) > 0 {
		t := w.pending[0]
		w.pending = w.pending[1:]
		pkg, pointer := t.Obj().Pkg(), w.reached[t.Obj()]
		w.line("\n// %s.%s", pkg.Name(), t.Obj().Name())
		switch underlying := t.Underlying().(type) {
		case *types.Struct:
			w.useFields(pointer, underlying)
		case *types.Interface:
			w.line("_ = %s", pointer)
		default:
			if name, ok := w.spell(underlying); ok {
				w.line("_ = (*%s)(%s)", name, pointer)
			} else {
				w.use(pointer, underlying)
			}
		}
		for _, name := range pkg.Scope().Names() {
			if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok && visible(c) && types.Identical(c.Type(), t) {
				w.useConstant(c)
			}
		}
	}
}

func (w *walker) useFields(pointer string, s *types.Struct) {
	for field := range s.Fields() {
		if field.Exported() {
			w.use("&"+operand(strings.TrimPrefix(pointer, "&"))+"."+field.Name(), field.Type())
		}
		if promoted, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			w.useFields(pointer, promoted)
		}
	}
}

// deref returns an expression for what a pointer points to.
func deref(pointer string) string {
	if variable, ok := strings.CutPrefix(pointer, "&"); ok {
		return variable
	}
	return "*" + pointer
}

// operand adds the parentheses that an expression needs before a selector or an index.
func operand(expr string) string {
	if strings.HasPrefix(expr, "*") {
		return "(" + expr + ")"
	}
	return expr
}
