package main

import (
	"go/types"
	"regexp"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// calling are functions of dependencies that call methods which the program has
// registered with their module, on the same goroutine or while another one
// waits with one of the module's locks.
var calling = regexp.MustCompile(`^(` +
	`\(\*github\.com/hashicorp/memberlist\.Memberlist\)\..*` + // delegates
	`|github\.com/hashicorp/memberlist\.Create` +
	`|\(\*github\.com/prometheus/client_golang/prometheus\.Registry\)\..*` + // collectors
	`|\(\*go\.uber\.org/zap\.(Logger|SugaredLogger)\)\.(Debug|Info|Warn|Error|Log|Sync).*` + // cores
	`|\(\*go\.uber\.org/zap/zapcore\.CheckedEntry\)\.Write` +
	`)$`)

// elsewhere are functions that only store the funcs passed to them, or call
// them on another goroutine.
var elsewhere = regexp.MustCompile(`^(` +
	`\(\*sync\.WaitGroup\)\.Go` +
	`|\(\*golang\.org/x/sync/errgroup\.Group\)\.Go` +
	`|time\.AfterFunc|context\.AfterFunc` +
	`|sync\.Once(Func|Value|Values).*` +
	`|\(\*net/http\.ServeMux\)\.HandleFunc` +
	`|github\.com/prometheus/client_golang/prometheus\.New.*` +
	`)$`)

// moduleOf shortens an import path to its module, approximately.
func moduleOf(path string) string {
	parts := strings.SplitN(path, "/", 4)
	if !strings.Contains(parts[0], ".") {
		return "std"
	}
	n := 3
	if parts[0] == "go.uber.org" {
		n = 2
	}
	return strings.Join(parts[:min(n, len(parts))], "/")
}

func (p *program) noteCallback(i *ssa.MakeInterface) {
	named, ok := types.Unalias(i.Type()).(*types.Named)
	if !ok || named.Obj().Pkg() == nil {
		return
	}
	module := moduleOf(named.Obj().Pkg().Path())
	if module == "std" {
		return
	}
	methods := named.Underlying().(*types.Interface)
	for m := range methods.Methods() {
		selection := p.ssa.MethodSets.MethodSet(i.X.Type()).Lookup(m.Pkg(), m.Name())
		if selection == nil {
			continue
		}
		if f := p.ssa.MethodValue(selection); f != nil && f.Blocks != nil {
			p.callbacks[module] = append(p.callbacks[module], f)
		}
	}
}
