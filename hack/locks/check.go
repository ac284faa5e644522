package main

import (
	"cmp"
	"fmt"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// finding is one violation of a rule.
type finding struct {
	position token.Position
	function string
	hook     bool // it calls a func from another package
	held     string
	does     string // "calls …", "locks …"
	why      string
	way      []string // the calls that lead there
}

func (f finding) text(base string) string {
	file := f.position.Filename
	if relative, err := filepath.Rel(base, file); err == nil {
		file = relative
	}
	return fmt.Sprintf("%s:%d: %s %s while it holds %s: %s\n\t%s", file, f.position.Line, f.function, f.does, f.held, f.why, strings.Join(f.way, "\n\t"))
}

// order means that the second mutex is locked while the first is held.
type order struct{ first, second string }

// check returns the violations that are not allowed, and the exceptions that
// are no longer needed.
func (p *program) check(allowed []operation) []finding {
	p.summarize()
	found := map[string]finding{}
	orders := map[order]finding{}
	for _, f := range p.functions {
		p.walk(f, func(call ssa.CallInstruction, holding held) {
			if len(holding) == 0 {
				return
			}
			for e, s := range p.under(f, call) {
				for mutex := range holding {
					if _, unlocks := p.exits[call.Common().StaticCallee()].releases[mutex]; unlocks {
						continue // the helper is checked by itself
					}
					r := finding{position: p.ssa.Fset.Position(call.Pos()), function: short(f.String()), held: mutex, way: p.way(s)}
					switch {
					case e.hook != "":
						r.hook, r.does, r.why = true, "calls "+e.hook, "that func comes from another package and may take any lock"
					case e.mutex == mutex:
						r.does, r.why = "locks "+mutex, "it may wait for itself"
					default:
						r.does = "locks " + e.mutex
						if old, known := orders[order{mutex, e.mutex}]; !known || len(r.way) < len(old.way) {
							orders[order{mutex, e.mutex}] = r
						}
						continue
					}
					key := r.position.String() + r.held + r.does
					if old, known := found[key]; !known || len(r.way) < len(old.way) {
						found[key] = r
					}
				}
			}
		})
	}
	all := slices.Collect(maps.Values(found))
	all = append(all, circles(orders)...)
	all = except(all, allowed)
	slices.SortFunc(all, func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.position.Filename, b.position.Filename), cmp.Compare(a.position.Line, b.position.Line), cmp.Compare(a.does, b.does), cmp.Compare(a.held, b.held))
	})
	return all
}

// under returns the effects of a call, including calls of the function's own
// parameters.
func (p *program) under(f *ssa.Function, call ssa.CallInstruction) outcome {
	o := p.does(f, call)
	for e := range maps.Clone(o) {
		if e.parameter == nil {
			continue
		}
		delete(o, e)
		r := funcs{known: map[*ssa.Function]bool{}, parameters: map[*ssa.Parameter]bool{}}
		p.followParameter(e.parameter, &r, map[ssa.Value]bool{})
		for to := range r.known {
			if to.Blocks == nil {
				continue
			}
			p.through(o, f, call, to)
			if packageOf(to) != packageOf(f) {
				o.add(effect{hook: "its parameter " + e.parameter.Name()}, step{at: call.Pos()})
			}
		}
	}
	return o
}

// way lists the calls that lead to an effect.
func (p *program) way(s step) []string {
	var lines []string
	for {
		at := p.ssa.Fset.Position(s.at)
		line := fmt.Sprintf("%s:%d", filepath.Base(at.Filename), at.Line)
		if s.next == nil {
			return append(lines, line)
		}
		lines = append(lines, line+" "+short(s.next.String()))
		s = p.effects[s.next][s.then]
		if len(lines) > 50 {
			return lines
		}
	}
}

// circles finds mutexes that are locked in both orders, directly or through
// others. It reports each adjacent pair in such a circle.
func circles(orders map[order]finding) []finding {
	reach := map[string]map[string]bool{}
	for o := range orders {
		if reach[o.first] == nil {
			reach[o.first] = map[string]bool{}
		}
		reach[o.first][o.second] = true
	}
	for changed := true; changed; {
		changed = false
		for _, to := range reach {
			before := len(to)
			for next := range maps.Clone(to) {
				maps.Copy(to, reach[next])
			}
			changed = changed || len(to) > before
		}
	}
	var found []finding
	for o, f := range orders {
		if reach[o.second][o.first] {
			f.why = "elsewhere they are locked in the other order"
			found = append(found, f)
		}
	}
	return found
}
