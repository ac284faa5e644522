package main

import (
	"go/types"
	"slices"
	"strings"
)

// spell returns a type as the program writes it, and reaches the named types in it. It reports false if
// another module cannot write that type.
func (w *walker) spell(t types.Type) (string, bool) {
	var named []*types.Named
	plain, ok := simplify(t, &named)
	if !ok {
		return "", false
	}
	for _, n := range named {
		if n.Obj().Pkg() != nil {
			w.reach(n, "new("+w.typeString(n)+")")
		}
	}
	return w.typeString(plain), true
}

// visible reports whether another module can write the name of o.
func visible(o types.Object) bool {
	return o.Pkg() == nil || o.Exported() && !slices.Contains(strings.Split(o.Pkg().Path(), "/"), "internal")
}

// simplify returns t without aliases and names of parameters, which are no part of the API, and adds the
// named types in it to named. It reports false for a struct literal, or if a name is not visible.
func simplify(t types.Type, named *[]*types.Named) (types.Type, bool) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		*named = append(*named, t)
		return t, visible(t.Obj())
	case *types.Pointer:
		elem, ok := simplify(t.Elem(), named)
		return types.NewPointer(elem), ok
	case *types.Slice:
		elem, ok := simplify(t.Elem(), named)
		return types.NewSlice(elem), ok
	case *types.Array:
		elem, ok := simplify(t.Elem(), named)
		return types.NewArray(elem, t.Len()), ok
	case *types.Chan:
		elem, ok := simplify(t.Elem(), named)
		return types.NewChan(t.Dir(), elem), ok
	case *types.Map:
		key, keyOK := simplify(t.Key(), named)
		elem, elemOK := simplify(t.Elem(), named)
		return types.NewMap(key, elem), keyOK && elemOK
	case *types.Signature:
		params, paramsOK := simplifyTuple(t.Params(), named)
		results, resultsOK := simplifyTuple(t.Results(), named)
		return types.NewSignatureType(nil, nil, nil, params, results, t.Variadic()), paramsOK && resultsOK
	case *types.Struct:
		return t, t.NumFields() == 0
	default:
		return t, true
	}
}

func simplifyTuple(tuple *types.Tuple, named *[]*types.Named) (*types.Tuple, bool) {
	var vars []*types.Var
	allOK := true
	for v := range tuple.Variables() {
		t, ok := simplify(v.Type(), named)
		vars = append(vars, types.NewParam(0, nil, "", t))
		allOK = allOK && ok
	}
	return types.NewTuple(vars...), allOK
}
